import { nearestName, quantityText } from '@millrace/base'
import type { Admin, ConfigEntry, ConfigResource } from '@millrace/client'
import { UsageError } from './failure.ts'
import { displayName } from './output.ts'
import { parseSettings } from './setting-units.ts'

export interface SettingOptions {
  readonly config?: readonly string[]
  readonly deleteConfig?: readonly string[]
}

/** The new value of each setting. Null restores the default. */
type Changes = Readonly<Record<string, string | null>>

/** Parses `--config` and `--delete-config`. As in Kafka's tool, `--delete-config` accepts a list. */
export function parseChanges({ config, deleteConfig = [] }: SettingOptions): Changes {
  const set = parseSettings(config)
  const deleted = deleteConfig.flatMap((list) => list.split(',')).map((key) => key.trim())
  const both = deleted.find((key) => Object.hasOwn(set, key))
  if (both !== undefined) throw new UsageError(`${both} is in both --config and --delete-config.`, 'Use one of them.')
  return { ...set, ...Object.fromEntries(deleted.map((key) => [key, null])) }
}

/**
 * Returns a line with the old and new value of each setting. Rejects the deletion of an unknown setting, which brokers
 * would silently accept.
 */
export async function previewChanges(admin: Admin, resource: ConfigResource, changes: Changes): Promise<string> {
  if (Object.keys(changes).length === 0) return ''
  const [entries = []] = await admin.configs
    .describe([resource], { documentation: false, synonyms: true })
    .catch((error: Error) => {
      throw error.name === 'BatchError' ? error.cause : error
    })
  const current = new Map(entries.map((entry) => [entry.name, entry]))
  const lines = Object.entries(changes).map(([key, value]) => {
    const entry = current.get(key)
    const before = valueText(key, entry?.value)
    if (value !== null) return changeLine(key, before, valueText(key, value))
    if (entry !== undefined) return changeLine(key, before, defaultText(entry))
    const nearest = nearestName(key.toLowerCase(), current.keys())
    throw new UsageError(
      `There is no ${resource.type} setting "${displayName(key)}". Nothing was changed.`,
      nearest === null ? `The settings are ${[...current.keys()].toSorted().join(', ')}.` : `Did you mean ${nearest}?`,
    )
  })
  return lines.join('')
}

function defaultText({ name, value, source, synonyms = [] }: ConfigEntry): string {
  if (!['topic', 'group', 'dynamic-broker'].includes(source)) return valueText(name, value)
  const inherited = synonyms.find((synonym) => synonym.source !== source)
  if (inherited === undefined || inherited.value === null) return 'the default'
  return `the default, ${quantityText(inherited.name, inherited.value) ?? valueText(name, inherited.value)}`
}

/** Formats a value in rounded, readable units, followed by the exact number: `7 days (604800000)`. */
export function valueText(key: string, value: string | number | null | undefined): string {
  if (value === null || value === undefined) return 'not set'
  const words = quantityText(key, String(value))
  return words === null ? displayName(String(value)) || 'empty' : `${words} (${value})`
}

export function changeLine(name: string, before: string | number, after: string | number): string {
  return `  ${displayName(name)}: ${before === after ? `stays ${after}` : `was ${before}, is now ${after}`}\n`
}
