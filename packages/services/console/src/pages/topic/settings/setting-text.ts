import { pluralize, quantityText, settingValue } from '@millrace/base'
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

const RETENTION = /(?:^|\.)retention\.ms$/
const TYPED_UNITS = Object.entries({ d: 86_400_000, h: 3_600_000, min: 60_000, s: 1_000, ms: 1 })

/** Reads what was typed as a setting's value. A retention needs a unit, because 7 ms would delete all records. */
export function parseSetting(name: string, text: string): ReturnType<typeof settingValue> {
  if (name.includes('retention.') && /^(?:forever|unlimited|no limit)$/i.test(text)) return '-1'
  if (!RETENTION.test(name) || /^(?:-[12]|0)$/.test(text)) return settingValue(name, text)
  if (/^\+?[\d.]+$/.test(text)) return { problem: 'has no unit', fix: `Do you mean ${text} days, or ${text} hours?` }
  const value = settingValue(name, text)
  if (typeof value !== 'string' || /^\d+$/.test(value)) return value
  return { problem: 'is not an exact duration', fix: 'Write it in days or hours, such as 30 days, or write forever.' }
}

/** Returns a value as a form shows it, so that `parseSetting` reads the same value. */
export function typedSetting(name: string, value: string): string {
  if (!RETENTION.test(name) || !(Number(value) > 0)) return value
  if (!Number.isSafeInteger(Number(value))) return 'forever'
  const [unit, ms] = TYPED_UNITS.find(([, size]) => Number(value) % size === 0) ?? ['ms', 1]
  return `${Number(value) / ms}${unit}`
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

export interface SettingChange {
  readonly name: string
  readonly from: string
  readonly to: string
  readonly replicas: number
  /** All settings of the topic before the change. */
  readonly settings: ReadonlyMap<string, string>
}

/**
 * Describes the effects of a change that the setting's documentation does not cover. `losses` says what it deletes, in
 * the words of the CLI.
 */
export function describeEffect(change: SettingChange, losses: readonly string[]): string | null {
  const { name } = change
  const isRetention = name.startsWith('retention.') || name === 'cleanup.policy'
  const rest = isRetention ? describeRetention(change, { isLoss: losses.length > 0 }) : describeOther(change)
  const sentences = losses.map((loss) => `${loss.charAt(0).toUpperCase()}${loss.slice(1)}.`)
  return rest === null && losses.length === 0 ? null : [...sentences, rest ?? ''].join(' ').trim()
}

function describeRetention(
  { name, from, to, settings }: SettingChange,
  { isLoss }: { readonly isLoss: boolean },
): string | null {
  const isPolicy = name === 'cleanup.policy'
  const adds = (policy: string): boolean => isPolicy && to.includes(policy) && !from.includes(policy)
  if (adds('compact')) return 'Records without a key are rejected. This cannot be undone.'
  if (!isPolicy && settings.get('cleanup.policy')?.includes('delete') === false)
    return 'The topic is only compacted, so this deletes nothing unless cleanup.policy gets delete too.'
  if (!isLoss) return isPolicy ? null : 'Records are retained longer. Deleted records are not restored.'
  const limit = (key: string): string => settingText(key, settings.get(key) ?? null)
  return [
    ...(adds('delete') ? ['That includes the latest record of a key.'] : []),
    'Whole segments are deleted, within minutes, and this cannot be undone.',
    `In a partition that is being written, the newest segment stays until it has ${limit('segment.bytes')} (segment.bytes) or is ${limit('segment.ms')} old (segment.ms).`,
  ].join(' ')
}

function describeOther({ name, to, replicas }: SettingChange): string | null {
  if (name === 'min.insync.replicas' && Number(to) === replicas && replicas > 1)
    return 'When one broker stops, writes with acks=all are rejected until it is back.'
  if (name === 'remote.storage.enable')
    return to.trim().toLowerCase() === 'true'
      ? 'Sealed segments are uploaded. To free disk space, also set local.retention.ms or local.retention.bytes.'
      : 'This cannot be undone.'
  if (name.endsWith('.schema.validation') && to.trim().toLowerCase() === 'true')
    return 'New records without a registered schema of this topic are refused, unless schema.validation.mode is report. In both modes, the Messages tab names their writers.'
  if (name === 'compression.type') return 'It applies to new records only.'
  return null
}

/** Returns a warning if a change is clearly harmful, or null. */
export function describeRisk({ name, to, replicas }: SettingChange): string | null {
  return name === 'min.insync.replicas' && Number(to) > replicas
    ? `Not possible: the topic has ${pluralize(replicas, 'replica')}, so all writes with acks=all would be rejected.`
    : null
}
