import { pluralize, quantityText } from '@millrace/base'
import type { ConfigEntry } from '@millrace/client'

const UNITS: readonly (readonly [ending: string, ms: number])[] = [
  ['.hours', 3_600_000],
  ['.minutes', 60_000],
  ['.seconds', 1_000],
]

/** Formats a setting's value for display, such as `30 days`, `1.1 GB` or `no limit`. */
export function settingText(name: string, value: string | null): string {
  if (value === null) return 'hidden'
  if (value === '') return 'empty'
  return name === 'compression.type' && value === 'producer' ? 'as the producer' : (quantityText(name, value) ?? value)
}

/**
 * Returns the value that the topic would inherit without an override, converted to the topic setting's unit. Returns
 * null if the cluster does not report it.
 */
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

/** Describes the effects of a change that the setting's documentation does not cover. */
export function describeEffect({ name, from, to, replicas }: Change): string | null {
  const isLess = parseLimit(to) < parseLimit(from)
  if (name === 'retention.ms')
    return isLess
      ? `Records that are older than ${settingText(name, to)} are deleted within minutes. This cannot be undone.`
      : 'Records are retained longer. Deleted records are not restored.'
  if (name === 'retention.bytes')
    return isLess
      ? `In each partition, the oldest records beyond ${settingText(name, to)} are deleted within minutes. This cannot be undone.`
      : 'Records are retained longer. Deleted records are not restored.'
  if (name === 'cleanup.policy' && to.includes('compact') && !from.includes('compact'))
    return 'Only the latest record of each key is retained, and records without a key are rejected.'
  if (name === 'cleanup.policy' && to === 'delete' && from.includes('compact'))
    return 'Records are deleted when their retention expires, even the latest record of a key.'
  if (name === 'min.insync.replicas' && Number(to) === replicas && replicas > 1)
    return 'When one broker stops, writes with acks=all are rejected until it is back.'
  if (name === 'remote.storage.enable')
    return to.trim().toLowerCase() === 'true'
      ? 'Sealed segments are uploaded. To free disk space, also set local.retention.ms or local.retention.bytes.'
      : 'All records that are only in tiered storage are deleted. This cannot be undone.'
  if (name.endsWith('.schema.validation') && to.trim().toLowerCase() === 'true')
    return 'New records without a registered schema of this topic are refused, unless schema.validation.mode is report. In both modes, the Messages tab names their writers.'
  if (name === 'compression.type') return 'It applies to new records only.'
  return null
}

/** Returns a warning if a change is clearly harmful, or null. */
export function describeRisk({ name, to, replicas }: Change): string | null {
  return name === 'min.insync.replicas' && Number(to) > replicas
    ? `Not possible: the topic has ${pluralize(replicas, 'replica')}, so all writes with acks=all would be rejected.`
    : null
}

function parseLimit(value: string): number {
  const number = Number(value)
  return number < 0 ? Infinity : number
}
