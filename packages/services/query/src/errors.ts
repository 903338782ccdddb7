import { MillraceError } from '@millrace/base'

const MORE = { time: 'allow more time', bytes: 'allow more bytes', memory: 'select less data in the statement' }

/** Thrown when a query exceeds one of its resource limits. */
export class QueryLimitError extends MillraceError {
  readonly limit: keyof typeof MORE

  constructor(limit: keyof typeof MORE, message: string) {
    super(limit === 'time' ? 'TIMED_OUT' : 'REQUEST_REFUSED', message, {
      fix: `Read a shorter time range or fewer records, or ${MORE[limit]}.`,
    })
    this.limit = limit
  }
}

/** Thrown when the result would depend on a key or value that cannot be read. */
export class UndecodableError extends MillraceError {
  static readonly HOW_TO_LIST = 'To list such records, use: where error is not null or not json_valid(value).'

  constructor(message: string) {
    super('REQUEST_REFUSED', message, {
      fix: `${UndecodableError.HOW_TO_LIST} To treat them as null, skip undecodable records.`,
    })
  }
}
