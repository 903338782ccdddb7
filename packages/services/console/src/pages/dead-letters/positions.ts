import type { DeadLetterPosition } from '@millrace/client'
import { PageError } from '../page.ts'

/** Formats a position for URLs, forms and commands, such as `3:1207`. */
export function positionText({ partition, offset }: DeadLetterPosition): string {
  return `${partition}:${offset}`
}

/** Parses `positionText`, or throws `PageError`. */
export function parsePosition(text: string): DeadLetterPosition {
  const [, partition, offset] = /^(\d{1,9}):(\d{1,15})$/.exec(text) ?? []
  if (partition === undefined)
    throw new PageError(400, 'The position of the record is invalid.', 'Use PARTITION:OFFSET, such as 3:1207.')
  return { partition: Number(partition), offset: Number(offset) }
}
