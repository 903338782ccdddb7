import type { TestRecord } from '@millrace/testing'

interface Failure {
  readonly origin?: string
  readonly group?: string
  readonly error?: string
  readonly message: string
}

/** A dead letter as a group consumer writes it. */
export function deadLetter(
  record: Omit<TestRecord, 'headers'> & { headers?: Record<string, string | Uint8Array> },
  failure: Failure,
): TestRecord {
  const { origin = 'orders', group = 'billing', error = 'TypeError', message } = failure
  const context = {
    topic: origin,
    partition: '0',
    offset: '17',
    'consumer.group': group,
    attempts: '3',
    'exception.class.name': error,
    'exception.message': message,
    'exception.stacktrace': `${error}: ${message}\n    at charge (billing.ts:41:11)`,
  }
  const headers = Object.entries(context).map(([name, value]) => [`__connect.errors.${name}`, value])
  return { ...record, headers: { ...record.headers, ...Object.fromEntries(headers) } }
}

/**
 * Returns the sample shop's dead letters. Most share one cause and fall within half an hour. The remaining few have two
 * other causes.
 */
export function shopLetters(nowMs: number): readonly TestRecord[] {
  const some = (count: number, endMinutes: number, failure: Failure): TestRecord[] =>
    Array.from({ length: count }, (_, at) => {
      const value = { order: 20_000 + at, total: `${10 + (at % 90)}.90`, currency: 'EUR' }
      const timestamp = nowMs - endMinutes * 60_000 - (count - at) * 10_000 - (at % 7) * 9_000
      return deadLetter({ key: `order-${value.order}`, value, timestamp, headers: { trace: `5f0c${at}` } }, failure)
    })
  return [
    ...some(3, 900, { error: 'Error', message: 'the customer does not exist', group: 'revenue' }),
    ...some(6, 200, { error: 'RangeError', message: 'the invoice is larger than 10 MB' }),
    ...some(203, 6, { message: 'total is a string, expected a number' }),
  ]
}
