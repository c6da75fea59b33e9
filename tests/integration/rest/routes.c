/* Prints the router's table for openapi.py: each path, whether it is exact, and whether it is open. */
#include <stdio.h>

#include "api/rest/api.h"
#include "api/rest/routes.h"

int main(void)
{
    struct api *api = api_new(NULL, NULL);

    for (const struct route *route = api->routes; route < api->routes + api->routes_count; route++)
        printf("%s %s %s\n", route->path, route->kind == ROUTE_EXACT ? "exact" : "prefix",
               route->reading == NEEDS_NOTHING ? "open" : "token");
    api_free(&api);
    return 0;
}
