import { countOf, durationText, sizeText } from '@millrace/base'
import type { ConfigEntry } from '@millrace/client'

/** With larger values Kafka says that there is no limit. */
const NO_LIMIT = 2 ** 62
const UNITS: readonly (readonly [ending: string, ms: number])[] = [
  ['.hours', 3_600_000],
  ['.minutes', 60_000],
  ['.seconds', 1_000],
]

/** The value of a setting as people say it: `30 days`, `1.1 GB`, `no limit`. */
export function settingText(name: string, value: string | null): string {
  if (value === null) return 'hidden'
  if (value === '') return 'empty'
  const number = Number(value)
  const isTime = name.endsWith('.ms')
  const isSize = name.endsWith('.bytes')
  if ((isTime || isSize) && Number.isFinite(number)) {
    if (number >= NO_LIMIT || number === -1) return 'no limit'
    // With -2 the local copies are kept as long as those in tiered storage.
    if (number >= 0) return isTime ? durationText(number) : sizeText(number)
  }
  return name === 'compression.type' && value === 'producer' ? 'as the producer' : value
}

/** The value that the topic would have without one of its own, in the unit of its name. Null if the cluster does not tell. */
export function inheritedValue({ name, synonyms = [] }: ConfigEntry): string | null {
  const next = synonyms.find(({ source }) => source !== 'topic')
  if (next === undefined || next.value === null) return null
  const factor = name.endsWith('.ms') ? (UNITS.find(([ending]) => next.name.endsWith(ending))?.[1] ?? 1) : 1
  return factor === 1 || Number(next.value) < 0 ? next.value : String(Number(next.value) * factor)
}

interface Change {
  readonly name: string
  readonly from: string
  readonly to: string
  readonly replicas: number
}

/** What happens after a change, where it is more than the documentation of the setting says. */
export function effectOf({ name, from, to, replicas }: Change): string | null {
  const isLess = limitOf(to) < limitOf(from)
  if (name === 'retention.ms')
    return isLess
      ? `Records that are older than ${settingText(name, to)} are deleted within minutes. They cannot be brought back.`
      : 'Records stay longer. What has been deleted does not come back.'
  if (name === 'retention.bytes')
    return isLess
      ? `Of each partition the oldest records above ${settingText(name, to)} are deleted within minutes. They cannot be brought back.`
      : 'Records stay longer. What has been deleted does not come back.'
  if (name === 'cleanup.policy' && to.includes('compact') && !from.includes('compact'))
    return 'Of each key only the latest record stays, and records without a key are refused.'
  if (name === 'cleanup.policy' && to === 'delete' && from.includes('compact'))
    return 'Records are deleted when they are old, also the latest one of a key.'
  if (name === 'min.insync.replicas' && Number(to) === replicas && replicas > 1)
    return 'When one broker stops, writes with acks=all are refused until it is back.'
  if (name === 'compression.type') return 'It counts for new records. Old ones stay as they are.'
  return null
}

/** Why a change would do harm that nobody wants; null if it would not. */
export function harmOf({ name, to, replicas }: Change): string | null {
  return name === 'min.insync.replicas' && Number(to) > replicas
    ? `Not possible: the topic has ${countOf(replicas, 'replica')}, so all writes with acks=all would be refused.`
    : null
}

function limitOf(value: string): number {
  const number = Number(value)
  return number < 0 ? Infinity : number
}
