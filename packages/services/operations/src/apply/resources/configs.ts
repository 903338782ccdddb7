// Code shared by topic settings, group settings and quota limits.
import { nearestName, toChunks } from '@millrace/base'
import type { Admin, ConfigEntry } from '@millrace/client'
import { LONG_TIMEOUT } from '../../cluster-view.ts'
import type { Settings } from '../file/cluster-file.ts'
import type { Problems } from '../file/problems.ts'
import { suggestion } from '../file/shapes.ts'
import { canonicalValue, type SettingKeys } from '../file/values.ts'
import type { FieldChange } from '../types.ts'

const RESOURCES_PER_REQUEST = 500
const TIME_UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1_000],
] as const

export type ConfigsByName = ReadonlyMap<string, readonly ConfigEntry[]>

export async function readConfigs(
  admin: Admin,
  type: 'topic' | 'group',
  names: Iterable<string>,
  { synonyms = false } = {},
): Promise<ConfigsByName> {
  const configs = new Map<string, readonly ConfigEntry[]>()
  for (const chunk of toChunks(names, RESOURCES_PER_REQUEST)) {
    const entries = await admin.configs.describe(
      chunk.map((name) => ({ type, name })),
      { ...LONG_TIMEOUT, documentation: false, synonyms },
    )
    for (const [at, name] of chunk.entries()) configs.set(name, entries[at] ?? [])
  }
  return configs
}

/** The settings that are not inherited. */
export function overrides(entries: readonly ConfigEntry[] = []): Map<string, string> {
  return new Map(
    entries
      .filter(({ source }) => source === 'topic' || source === 'group')
      .map(({ name, value }) => [name, value ?? '']),
  )
}

/**
 * Compares the current overrides with the file. An inherited value counts as a difference even if it equals the file's
 * value, because the default can change.
 */
export function diffSettings(
  keys: SettingKeys,
  current: ReadonlyMap<string, string>,
  wanted: Settings | undefined,
  problems: Problems,
): FieldChange[] {
  return [...(wanted ?? [])].flatMap(([name, { value: to, at }]) => {
    const from = current.get(name) ?? null
    // Removing a misspelled setting looks like a no-op and sends no request, so the cluster cannot report the typo.
    // Check for it here.
    const meant = from === null && to === null && !keys.has(name) ? nearestName(name, keys.keys()) : null
    if (meant !== null) problems.add(at, `Unknown setting "${name}".${suggestion(meant)}`)
    const isSame =
      from === to ||
      (from !== null && to !== null && canonicalValue(keys, name, from) === canonicalValue(keys, name, to))
    return isSame ? [] : [{ name, from, to }]
  })
}

export function toChanges(fields: readonly FieldChange[]): Record<string, string | null> {
  return Object.fromEntries(fields.map(({ name, to }) => [name, to]))
}

export function sortByName<T>(entries: Iterable<readonly [string, T]>): (readonly [string, T])[] {
  return [...entries].sort(([a], [b]) => (a < b ? -1 : 1))
}

export function exportSettings(keys: SettingKeys, settings: ReadonlyMap<string, string>): object {
  return Object.fromEntries(
    sortByName(settings).map(([key, value]) => [key, readableValue(key, canonicalValue(keys, key, value))]),
  )
}

function readableValue(key: string, value: string): string | number | boolean {
  if (value === 'true' || value === 'false') return value === 'true'
  const number = Number(value)
  if (String(number) !== value || !(Math.abs(number) <= Number.MAX_SAFE_INTEGER)) return value
  const unit = key.endsWith('.ms') && number > 0 ? TIME_UNITS.find(([, ms]) => number % ms === 0) : undefined
  return unit === undefined ? number : `${number / unit[1]}${unit[0]}`
}
