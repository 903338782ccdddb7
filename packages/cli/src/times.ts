import { durationText, localText, parseDateTime } from '@millrace/base'
import { note } from './output.ts'

/** An epoch timestamp above this cannot be seconds mistaken for milliseconds. */
const FIRST_LIKELY_MS = Date.UTC(1973, 0)

/** The time as `parseDateTime` reads it in the zone of this machine, or milliseconds since 1970. Tells the user which moment it is if the text does not say so plainly. */
export function parseTimeArgument(text: string): number {
  const isNumber = /^\d+$/.test(text)
  const time = isNumber ? Number(text) : parseDateTime(text, 'local')
  const isPlain = isNumber
    ? time >= FIRST_LIKELY_MS || time === 0
    : /(Z|UTC|[+-]\d{2}:?\d{2})$/.test(text.trim().slice('2026-01-31'.length))
  if (!isPlain && Number.isSafeInteger(time) && time < LAST_MS)
    note(`${text}${isNumber ? ' milliseconds since 1970' : ''} is ${localText(time)}.`)
  return time
}

const LAST_MS = 8.64e15

/** A duration in a table; a dash if it is unknown. */
export function secondsCell(seconds: number | null): string {
  return seconds === null ? '-' : durationText(seconds * 1_000)
}
