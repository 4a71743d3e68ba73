// The contract (../wit/policy.wit) in C, without a C library: what the host calls, and what it finds in memory.
//
// The host copies arguments into memory from `cabi_realloc`, and reads an answer where the returned pointer says. An instance
// serves one block of rows and is thrown away, so nothing is ever freed.
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SETUP(name) __attribute__((export_name("meridian:policy/setup@1.0.0#" name)))
#define SHARD_KEY(name) __attribute__((export_name("meridian:policy/shard-key@1.0.0#" name)))
#define RESIDENCY(name) __attribute__((export_name("meridian:policy/residency@1.0.0#" name)))

typedef struct { const char *start; size_t len; } text;

enum value_case { IS_NULL, BOOLEAN, INT64, FLOAT64, DECIMAL, TEXT, BYTES, UUID, DATE, TIMESTAMP };

typedef struct {
    uint8_t is; // a value_case
    union { bool boolean; int64_t int64; double float64; text text; uint64_t uuid[2]; int32_t date; };
} value;

// Kinds of columns are the cases of values without IS_NULL.
typedef struct { text name; uint8_t kind; } column;
typedef struct { text name, value; } setting;

// Success with a text, a list of bytes, or nothing; or a refusal with its reason.
typedef struct { bool refused; text answer; } result;
typedef struct { bool refused; uint32_t passed; size_t reason_len; } test_result;
typedef struct { uint8_t width; bool unique, ordered; uint32_t buckets; } shape;
typedef struct { const result *start; size_t len; } results;

// A module exports the SETUP functions, as prefix.c does, and either the SHARD_KEY functions or these:
//
//   RESIDENCY("place-rows") results *place_rows(uint32_t columns, const value *values, size_t len, const text *regions, size_t count);
//   RESIDENCY("may-transfer") result *may_transfer(const text *columns, size_t len, const char *source, size_t source_len,
//                                                  const char *destination, size_t destination_len);

#define REFUSE(reason) ((result){true, {reason, sizeof(reason) - 1}})

extern char __heap_base; // set by the linker: behind the stack and all static data
static char *free_memory = &__heap_base;

__attribute__((export_name("cabi_realloc"))) void *cabi_realloc(void *old, size_t old_size, size_t align, size_t size) {
    char *start = (char *)(((size_t)free_memory + align - 1) / align * align);
    size_t end = (size_t)start + size, have = __builtin_wasm_memory_size(0) * 65536;
    if (end > have && __builtin_wasm_memory_grow(0, (end - have + 65535) / 65536) == SIZE_MAX) __builtin_trap();
    free_memory = (char *)end;
    for (size_t i = 0; i < old_size && i < size; i++) start[i] = ((char *)old)[i];
    return start;
}
