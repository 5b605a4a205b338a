// Checks the passwords of SASL/PLAIN on a thread of its own. Each check takes milliseconds, for
// which the log's thread must not stop. The thread starts with the first check.
//
// All functions are for the log's thread.
#pragma once

#include "base/scram.h"

#define PASSWORD_CHECKS_MAX 512u // queued at once

struct password_checker;
struct password_check;

// The checker's thread calls `wake` when there is a result. Returns NULL if there is no memory.
struct password_checker *password_checker_create(void (*wake)(void *context), void *context);

// Every check must have ended or been cancelled. NULL is allowed.
void password_checker_destroy(struct password_checker *checker);

// Copies the verifier and the password. Returns NULL if too many checks are queued.
struct password_check *password_check_start(struct password_checker *checker,
                                            const struct scram_verifier *verifier,
                                            struct span password, void *owner);

// The check will have no result.
void password_check_cancel(struct password_check *check);

// Ends one finished check and returns its owner, or returns NULL if there is none.
void *password_checker_next(struct password_checker *checker, bool *matches);
