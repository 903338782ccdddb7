import { MillraceError } from '@millrace/base'

/**
 * Thrown for bytes that cannot be decoded, because the peer has a bug or is hostile, or the data is damaged. Decoding
 * throws no other error. The code is `PROTOCOL_VIOLATION`. The error is never retriable, and the connection that sent
 * the bytes is closed.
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

  /** Prepends a step to the path as the error propagates: `enter(3)` and then `enter('topics')` give `topics[3]`. */
  enter(step: string | number): void {
    this.path = joinPath(step, this.path)
    this.message = `${this.path}: ${this.reason}`
  }
}

/** Thrown when a message has more array elements than the reader allows. The message may still be valid. */
export class TooManyElementsError extends DecodeError {}

/**
 * Thrown when a value cannot be encoded in the requested version: it sets a field that the version lacks, has a number
 * out of range, or has a forbidden null. This is a bug in the caller, and is thrown before anything is sent.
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

/**
 * Prepends a field name or array index to the path of a DecodeError or EncodeError, and returns the error. Other errors
 * are returned unchanged.
 */
export function prependPath(error: unknown, step: string | number): unknown {
  if (error instanceof DecodeError || error instanceof EncodeError) error.enter(step)
  return error
}

function joinPath(step: string | number, rest: string): string {
  const head = typeof step === 'number' ? `[${step}]` : step
  return rest === '' || rest.startsWith('[') ? head + rest : `${head}.${rest}`
}
