/* The options of jemalloc, which reads this symbol before the first allocation. Rust could export it only with unsafe code.
 *
 * By default, jemalloc gives memory of 8 MiB and more back to the system as soon as it is free. Messages of that size
 * then cost twice the CPU time, since each copy is made in new pages. */
const char *malloc_conf = "oversize_threshold:0";
