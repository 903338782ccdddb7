import { existsSync } from 'node:fs'
import { type MillraceError, nearestName } from '@millrace/base'
import { openObjectStore } from '@millrace/runtime'
import { BROKER_KEYS, type ConfigKey, TOPIC_KEYS } from '@millrace/settings'
import { type ConfigProblem, directoryNameError, type Property } from '@millrace/server'
import { UsageError } from '../../failure.ts'
import { invalidSettings, nodeSettings, type SettingsOptions } from '../../node-settings.ts'
import { note, printError, printResult, watchReader } from '../../output.ts'

interface ExplainOptions extends SettingsOptions {
  readonly all?: boolean
  readonly json?: boolean
}

/** A setting with the origin of its value; `origin` is null if the value is the default. */
interface ExplainedSetting {
  readonly key: string
  readonly value: string | null
  readonly default: string | null
  readonly origin: string | null
  readonly hasEffect: boolean
  readonly meaning: string
}

/**
 * Explains one setting, or all non-default settings. If any settings are invalid, also reports them and exits with 1.
 */
export function explainConfig(key: string | undefined, options: ExplainOptions): void {
  watchReader({ outlivesReader: false })
  if (key !== undefined && !BROKER_KEYS.has(key)) throw unknownSetting(key)
  const { settings, problems, warnings } = nodeSettings(options)
  const keys = [...BROKER_KEYS.values()].filter(({ name }) => key === undefined || name === key)
  const explained = keys.map((each) => explain(each, settings.get(each.name)))
  const isShown = (setting: ExplainedSetting): boolean =>
    key !== undefined || options.all === true || setting.value !== setting.default
  const shown = explained.filter(isShown).sort((a, b) => (a.key < b.key ? -1 : 1))
  for (const setting of shown) {
    printResult(options, setting, formatSetting(setting))
  }
  if (shown.length === 0) printError('All settings have their defaults.\n')
  warnings.forEach(note)
  // Ignore missing settings, because this command also accepts an incomplete configuration.
  const invalid = [...problems, ...locationProblems(settings)].filter(({ origin }) => origin !== undefined)
  if (invalid.length > 0) throw invalidSettings({ problems: invalid }, options.config)
}

/** Finds the problems that a node would detect only when it opens its directories and bucket. */
function locationProblems(settings: ReadonlyMap<string, Property>): readonly ConfigProblem[] {
  const problems: ConfigProblem[] = []
  const add = (setting: Property, error: MillraceError | null): void => {
    if (error !== null) problems.push({ ...setting, message: `${error.message} ${error.fix ?? ''}` })
  }
  for (const setting of [settings.get('log.dirs') ?? settings.get('log.dir'), settings.get('metadata.log.dir')]) {
    if (setting === undefined) continue
    const paths = setting.value.split(',').map((path) => path.trim())
    for (const path of paths) if (!existsSync(path)) add(setting, directoryNameError(path))
  }
  const url = settings.get('remote.log.storage.url')
  if (url === undefined || url.value === '') return problems
  try {
    openObjectStore(url.value).close()
  } catch (error) {
    add(url, error as MillraceError)
  }
  return problems
}

function explain(
  { name, type, default: fallback, effect, documentation }: ConfigKey,
  set?: Property,
): ExplainedSetting {
  const value = set === undefined ? fallback : type === 'password' ? '(hidden)' : set.value
  return {
    key: name,
    value,
    default: fallback,
    origin: set?.origin ?? null,
    hasEffect: effect === 'yes',
    meaning: documentation,
  }
}

function formatSetting({ key, value, default: fallback, origin, meaning }: ExplainedSetting): string {
  const usual =
    value === fallback ? '' : `; the default is ${fallback === null || fallback === '' ? 'empty' : fallback}`
  const from = origin === null ? 'the default' : `from ${origin}${usual}`
  return `${key}=${value ?? ''}\n  ${from}\n  ${meaning}`
}

function unknownSetting(key: string): UsageError {
  const inherited = TOPIC_KEYS.get(key)?.brokerKeys[0]?.name
  if (inherited !== undefined)
    return new UsageError(
      `${key} is a topic setting, not a node setting.`,
      `For its default, run: millrace config explain ${inherited}`,
    )
  const nearest = nearestName(key, BROKER_KEYS.keys())
  return new UsageError(
    `There is no setting "${key}".`,
    nearest === null ? 'List all settings: millrace config explain --all.' : `Did you mean ${nearest}?`,
  )
}
