import type { Decision, NewRecord } from '../topic/registry-log.ts'
import { applyConfigChange, type Config, type Level, type Mode, parseMode } from './config.ts'
import type { Limits } from './limits.ts'
import { checkSettingsSubject, GLOBAL_CONTEXT, parseSubject, subjectOfReference, writeSubject } from './names.ts'
import { restErrors } from './rest-error.ts'
import type { RegistryState } from './state.ts'

/** A config with the default compatibility level filled in. */
export type FullConfig = Config & { readonly compatibilityLevel: Level }

/**
 * Returns the scopes whose settings apply to a subject, most specific first: the subject, its context, and the global
 * context.
 */
function scopesOf(subject: string): readonly string[] {
  const own = writeSubject({ context: parseSubject(subject).context, name: '' })
  return [...new Set([subject, own, writeSubject({ context: GLOBAL_CONTEXT, name: '' })])]
}

export function configFor({ configs }: RegistryState, subject: string): FullConfig {
  const all = scopesOf(subject).map((scope) => configs.get(scope) ?? {})
  const merged = Object.assign({ compatibilityLevel: 'BACKWARD' }, ...all.toReversed()) as FullConfig
  // The alias setting is not inherited. An alias on a context would otherwise redirect all of the context's subjects to
  // a single subject.
  const { alias: _, ...config } = merged
  const alias = configs.get(subject)?.alias
  return { ...config, ...(alias !== undefined && { alias }) }
}

/** The effective mode. READONLY_OVERRIDE for the whole registry takes precedence over the mode of a subject. */
export function modeFor({ modes }: RegistryState, subject: string): Mode {
  if (modes.get('') === 'READONLY_OVERRIDE') return 'READONLY_OVERRIDE'
  for (const scope of scopesOf(subject)) {
    const mode = modes.get(scope)
    if (mode !== undefined) return mode
  }
  return 'READWRITE'
}

/** Resolves an alias. Aliases are not followed transitively. */
export function withoutAlias({ configs }: RegistryState, subject: string): string {
  const { context, name } = parseSubject(subject)
  const alias = configs.get(subject)?.alias
  return alias === undefined || name === '' ? subject : subjectOfReference(alias, context)
}

function checkAlias(subject: string, { alias }: Config): void {
  const { context } = parseSubject(subject)
  if (alias !== undefined && parseSubject(subjectOfReference(alias, context)).context !== context)
    throw restErrors.invalidSubject(`The alias '${alias}' must be a subject of the context '${context}'.`)
}

export function checkWritable(state: RegistryState, subject: string): void {
  const mode = modeFor(state, subject)
  if (mode === 'READONLY' || mode === 'READONLY_OVERRIDE')
    throw restErrors.notPermitted(`${describeScope(subject)} is in ${mode} mode.`)
}

export function describeScope(subject: string): string {
  const { context, name } = parseSubject(subject)
  return name === '' ? `Context '${context}'` : `Subject '${name}' in context '${context}'`
}

type Setting = 'CONFIG' | 'MODE'

function settingKey(keytype: Setting, subject: string): { keytype: Setting; subject: string | null; magic: 0 } {
  return { keytype, subject: subject === '' ? null : subject, magic: 0 }
}

function settingRecord(keytype: Setting, subject: string, value: object): NewRecord {
  return { key: settingKey(keytype, subject), value: { ...(subject !== '' && { subject }), ...value } }
}

/** Returns the tombstones for a setting, one for each encoding of its key in the topic. */
export function settingDeletion(state: RegistryState, keytype: Setting, subject: string): readonly NewRecord[] {
  return state.keysOf(settingKey(keytype, subject)).map((key) => ({ key, value: null }))
}

export interface SettingChange {
  readonly subject: string
  readonly request: Readonly<Record<string, unknown>>
}

export function changeConfig(
  state: RegistryState,
  { subject, request }: SettingChange,
  limits: Limits,
): Decision<Config> {
  checkSettingsSubject(subject)
  const config = applyConfigChange(state.configs.get(subject) ?? {}, request)
  checkAlias(subject, config)
  checkWritable(state, subject)
  checkLimits(state, state.configs.has(subject), limits)
  return { records: [settingRecord('CONFIG', subject, config)], answer: config }
}

export function deleteConfig(state: RegistryState, subject: string): Decision<FullConfig> {
  const own = state.configs.get(subject)
  if (own === undefined && subject !== '') throw restErrors.noSubject(subject)
  checkWritable(state, subject)
  const answer = configFor(state, subject)
  return { records: own === undefined ? [] : settingDeletion(state, 'CONFIG', subject), answer }
}

export interface ModeChange extends SettingChange {
  /**
   * Allows switching to IMPORT mode even if schemas already exist. An import may then overwrite their IDs and versions.
   */
  readonly force: boolean
}

export function changeMode(
  state: RegistryState,
  { subject, request, force }: ModeChange,
  limits: Limits,
): Decision<Mode | null> {
  checkSettingsSubject(subject)
  if (request['mode'] === null) return { records: settingDeletion(state, 'MODE', subject), answer: null }
  const mode = parseMode(request['mode'])
  if (mode === 'IMPORT' && !force && modeFor(state, subject) !== 'IMPORT' && hasSchemas(state, subject))
    throw restErrors.notPermitted(
      `${describeScope(subject)} already has schemas, which an import could replace. Delete them first, or use force=true.`,
    )
  checkLimits(state, state.modes.has(subject), limits)
  return { records: [settingRecord('MODE', subject, { mode })], answer: mode }
}

export interface ModeDeletion {
  readonly subject: string
  /** Whether to also delete the modes of all subjects in the context. */
  readonly recursive: boolean
}

export function deleteMode(state: RegistryState, { subject, recursive }: ModeDeletion): Decision<Mode | null> {
  const own = state.modes.get(subject) ?? null
  const isContext = parseSubject(subject).name === ''
  if (own === null && subject !== '' && !(recursive && isContext)) throw restErrors.noSubject(subject)
  const { context } = parseSubject(subject)
  const inside = [...state.modes.keys()].filter((other) => other !== subject && parseSubject(other).context === context)
  const subjects = [...(own === null ? [] : [subject]), ...(recursive && isContext ? inside : [])]
  const answer = own ?? (subject === '' && !recursive ? modeFor(state, '') : null)
  return { records: subjects.flatMap((other) => settingDeletion(state, 'MODE', other)), answer }
}

function hasSchemas({ schemas }: RegistryState, subject: string): boolean {
  const { context, name } = parseSubject(subject)
  if (name !== '') return schemas.live(subject).length > 0
  return schemas.names.some((other) => parseSubject(other).context === context && schemas.live(other).length > 0)
}

function checkLimits({ configs, modes }: RegistryState, exists: boolean, { settings }: Limits): void {
  if (!exists && configs.size + modes.size >= settings)
    throw restErrors.notPermitted(`The registry has levels and modes for ${settings} subjects. Delete some first.`)
}
