/* The builder of flake.nix in this folder. It concatenates the files of $parts, or writes all variables. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

extern char **environ;

int main(int count, char **words) {
    FILE *out = fopen(getenv("out"), "w");
    if (count > 1 && !strcmp(words[1], "variables")) {
        for (char **variable = environ; *variable; variable++) fprintf(out, "%s\n", *variable);
        return fclose(out);
    }
    for (char *part = strtok(getenv("parts"), " "); part; part = strtok(NULL, " ")) {
        FILE *in = fopen(part, "r");
        if (!in) {
            perror(part);
            return 1;
        }
        for (int c; (c = getc(in)) != EOF;) putc(c, out);
        fclose(in);
    }
    return fclose(out);
}
