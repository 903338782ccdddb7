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
