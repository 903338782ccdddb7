import { randomUUID } from 'node:crypto'
import { parseDuration } from '@millrace/base'
import { UsageError } from './failure.ts'
import { parseTimeArgument, TIME_FORMS } from './times.ts'

/** The options with which `produce` schedules its records. */
export interface DeliveryOptions {
  readonly deliverAfter?: string
  readonly deliverAt?: string
  readonly scheduleId?: string
  readonly value?: string
}

type Delivery = ({ readonly deliverAfter: number } | { readonly deliverAt: number }) & { readonly scheduleId?: string }

/**
 * Returns the fields that schedule a record, or null if no delivery option was given. When a single record is sent with
 * `--value`, a missing schedule ID is generated here, so that the command can print it.
 */
export function parseDelivery(options: DeliveryOptions): Delivery | null {
  const { scheduleId, value } = options
  const due = parseDue(options)
  if (scheduleId === undefined) return due === null || value === undefined ? due : { ...due, scheduleId: randomUUID() }
  if (due === null) throw new UsageError('--schedule-id needs a due time.', 'Add --deliver-after or --deliver-at.')
  if (value === undefined)
    throw new UsageError('--schedule-id needs --value.', 'Lines with the same ID would replace each other.')
  if (scheduleId === '') throw new UsageError('--schedule-id is empty.', 'Give an ID, or omit the option.')
  return { ...due, scheduleId }
}

function parseDue({ deliverAfter: after, deliverAt: at }: DeliveryOptions): Delivery | null {
  if (after !== undefined) {
    const deliverAfter = parseDuration(after)
    if (deliverAfter >= 0) return { deliverAfter }
    throw new UsageError(`--deliver-after: "${after}" is not a duration.`, 'Use one such as 90s, 30m or 2d.')
  }
  if (at === undefined) return null
  const deliverAt = parseTimeArgument(at)
  if (deliverAt >= 0) return { deliverAt }
  throw new UsageError(`--deliver-at: "${at}" is not a time.`, `Use ${TIME_FORMS}.`)
}
