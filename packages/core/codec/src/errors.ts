import { MillraceError } from '@millrace/base'

/**
 * Invalid bytes: the peer has a bug or is hostile, or the data is damaged. Decoding throws no other error. Its code is
 * `PROTOCOL_VIOLATION` and it is never retriable: the connection that sent the bytes is closed.
 */
export class DecodeError extends MillraceError {
  /** The path of the field, such as `topics[3].partitions[0].records`; empty for the whole value. */
  path = ''
  /** The message without the path. */
  readonly reason: string

  constructor(reason: string) {
    super('PROTOCOL_VIOLATION', reason)
    this.reason = reason
  }

  /** Adds the outer part of the path while the error is passed on: `enter('topics')` after `enter(3)` gives `topics[3]`. */
  enter(step: string | number): void {
    this.path = joinPath(step, this.path)
    this.message = `${this.path}: ${this.reason}`
  }
}

/** The lists of a message are longer than its reader allows, so it may be valid. */
export class TooManyElementsError extends DecodeError {}

/**
 * A value that cannot be encoded in the requested version: a field that does not exist in it has another value than its fallback, a number
 * is out of range, or a field must not be null. This is a bug of the caller, and is thrown before anything is sent.
 */
export class EncodeError extends Error {
  override readonly name = 'EncodeError'
  path = ''
  readonly reason: string

  constructor(reason: string) {
    super(reason)
    this.reason = reason
  }

  enter(step: string | number): void {
    this.path = joinPath(step, this.path)
    this.message = `${this.path}: ${this.reason}`
  }
}

/** The value needs a field that the requested version lacks. */
export class AbsentFieldError extends EncodeError {}

/** Adds a part of the path to an error of this package, and returns the error; returns other errors unchanged. */
export function prependPath(error: unknown, step: string | number): unknown {
  if (error instanceof DecodeError || error instanceof EncodeError) error.enter(step)
  return error
}

function joinPath(step: string | number, rest: string): string {
  const head = typeof step === 'number' ? `[${step}]` : step
  return rest === '' || rest.startsWith('[') ? head + rest : `${head}.${rest}`
}
