import { durationText, isTime, localText, parseDateTime, parseDuration, parseTimeInput } from '@millrace/base'
import { note } from './output.ts'

/** Lists the accepted time formats in error hints. */
export const TIME_FORMS = 'a time such as 2026-01-31T12:00:00Z, epoch milliseconds, or @ and epoch seconds'

const ISO_WITH_ZONE = /^\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d)$/

/**
 * Parses an absolute time (local by default) or a relative time such as `2 h ago`. Prints how it was interpreted,
 * unless the input is an ISO time with a zone. Returns NaN for invalid input.
 */
export function parseTimeArgument(text: string): number {
  const time = /\sago\s*$/i.test(text) ? Math.max(0, parseTimeInput(text, Date.now())) : parseDateTime(text, 'local')
  if (isTime(time) && !ISO_WITH_ZONE.test(text)) note(`${text} is ${localText(time)}.`)
  return time
}

/** Parses the time for an option such as --since, where a bare duration such as `2h` means `2h ago`. */
export function parsePastTime(text: string): number {
  return parseTimeArgument(Number.isNaN(parseDuration(text)) ? text : `${text} ago`)
}

/** Formats a duration for a table cell, or a dash if it is unknown. */
export function secondsCell(seconds: number | null): string {
  return seconds === null ? '-' : durationText(seconds * 1_000)
}
