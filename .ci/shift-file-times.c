// For `test-at`: shifts the times of files by OFFSET seconds. libfaketime 0.9.10 leaves out the two calls with which Rust
// reads and sets them, so a new file would look years old.
#define _GNU_SOURCE
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

int statx(int folder, const char *path, int flags, unsigned int mask, struct statx *status) {
    int result = syscall(SYS_statx, folder, path, flags, mask, status);
    if (result == 0) {
        status->stx_atime.tv_sec += OFFSET;
        status->stx_btime.tv_sec += OFFSET;
        status->stx_ctime.tv_sec += OFFSET;
        status->stx_mtime.tv_sec += OFFSET;
    }
    return result;
}

int futimens(int file, const struct timespec times[2]) {
    if (!times) return syscall(SYS_utimensat, file, NULL, NULL, 0);

    // The kernel ignores the seconds of `UTIME_NOW` and `UTIME_OMIT`.
    struct timespec real[2] = {times[0], times[1]};
    real[0].tv_sec -= OFFSET;
    real[1].tv_sec -= OFFSET;
    return syscall(SYS_utimensat, file, NULL, real, 0);
}
