/* Prints the report of `dkvctl status` for the survey on standard input. */
#include <stdio.h>

#include "cli/status/report.h"

int main(void)
{
    json_t *survey = json_loadf(stdin, 0, NULL), *report;
    int status;

    if (survey == NULL)
        return 1;
    report = report_make(survey);
    status = json_dumpf(report, stdout, 0);
    json_decref(report);
    json_decref(survey);
    return status != 0;
}
