import type { ErrorCode } from '@millrace/base'

/**
 * Thrown when batches, records or compressed bytes are invalid. `code` is the error code for a client that sent them:
 * 87 INVALID_RECORD, 2 CORRUPT_MESSAGE, 76 UNSUPPORTED_COMPRESSION_TYPE or 10 MESSAGE_TOO_LARGE.
 */
export class InvalidBatch extends Error {
  override readonly name = 'InvalidBatch'
  readonly code: ErrorCode

  constructor(code: ErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = code
  }
}
