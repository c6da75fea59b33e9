/* Prints the router's table for openapi.py: each path, whether it is exact, and whether it is open. */
#include <stdio.h>

#include "api/rest/routes.h"

int main(void)
{
    const struct route *route;

    for (size_t i = 0; (route = route_at(i)) != NULL; i++)
        printf("%s %s %s\n", route->path, route->kind == ROUTE_EXACT ? "exact" : "prefix",
               route->reading == NEEDS_NOTHING ? "open" : "token");
    return 0;
}
