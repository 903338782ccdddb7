import type { StartPosition } from '@millrace/client'
import { UsageError } from './failure.ts'
import { parseTimeArgument, TIME_FORMS } from './times.ts'

/**
 * Parses a position in a topic: earliest, latest, offset:N or a time. Throws `UsageError` with the name of the option.
 */
export function startPosition(option: string, text: string): StartPosition {
  if (text === 'earliest' || text === 'latest') return text
  const offset = /^offset:(\d+)$/.exec(text)?.[1]
  if (offset !== undefined && Number.isSafeInteger(Number(offset))) return { offset: Number(offset) }
  const timestamp = parseTimeArgument(text)
  if (!Number.isSafeInteger(timestamp))
    throw new UsageError(
      `${option}: "${text}" is not a valid position`,
      `Use earliest, latest, offset:N, ${TIME_FORMS}.`,
    )
  return { timestamp }
}
