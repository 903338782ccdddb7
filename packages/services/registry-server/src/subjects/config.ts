import { validateMetadata, validateRuleSet, type Metadata, type RuleSet } from './contract.ts'
import { restErrors } from './rest-error.ts'

export const LEVELS = [
  'NONE',
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
] as const
export type Level = (typeof LEVELS)[number]

export const MODES = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT'] as const
export type Mode = (typeof MODES)[number]

/**
 * The settings of a subject, a context or the whole registry. Unset settings are inherited from the enclosing scope.
 */
export interface Config {
  readonly compatibilityLevel?: Level
  /** Makes this subject an alias of the named subject. */
  readonly alias?: string
  readonly aliasForDeks?: string
  readonly normalize?: boolean
  readonly validateFields?: boolean
  readonly validateNewSchemas?: boolean
  readonly validateRules?: boolean
  readonly compatibilityPolicy?: string
  /** The metadata property that groups a subject's versions. Compatibility is checked only within a group. */
  readonly compatibilityGroup?: string
  readonly defaultMetadata?: Metadata
  readonly overrideMetadata?: Metadata
  readonly defaultRuleSet?: RuleSet
  readonly overrideRuleSet?: RuleSet
}

const MAX_CHARACTERS = 1000

type Check = (value: unknown, name: string) => unknown

const text: Check = (value, name) => {
  if (typeof value !== 'string' || value.length > MAX_CHARACTERS)
    throw restErrors.invalidLevel(`${name} must be a string with up to ${MAX_CHARACTERS} characters.`)
  // An empty string unsets a setting, like null.
  return value === '' ? null : value
}
const flag: Check = (value, name) => {
  if (typeof value !== 'boolean') throw restErrors.invalidLevel(`${name} must be true or false.`)
  return value
}

const CHECKS: Readonly<Record<keyof Config, Check>> = {
  alias: text,
  aliasForDeks: text,
  normalize: flag,
  validateFields: flag,
  validateNewSchemas: flag,
  validateRules: flag,
  compatibilityLevel: parseLevel,
  compatibilityPolicy: text,
  compatibilityGroup: text,
  defaultMetadata: validateMetadata,
  overrideMetadata: validateMetadata,
  defaultRuleSet: validateRuleSet,
  overrideRuleSet: validateRuleSet,
}

function parseLevel(value: unknown): Level {
  const level = String(value).toUpperCase() as Level
  if (!LEVELS.includes(level))
    throw restErrors.invalidLevel(`Invalid compatibility level '${String(value)}'. Use one of ${LEVELS.join(', ')}.`)
  return level
}

/** Requests call the level `compatibility`, while responses and records call it `compatibilityLevel`. */
const nameIn = (request: Readonly<Record<string, unknown>>, setting: string): string =>
  setting === 'compatibilityLevel' && !(setting in request) ? 'compatibility' : setting

/** Applies the settings in a request, and keeps the rest. Null unsets a setting. */
export function applyConfigChange(before: Config, request: Readonly<Record<string, unknown>>): Config {
  const config: Record<string, unknown> = { ...before }
  for (const [setting, check] of Object.entries(CHECKS)) {
    const name = nameIn(request, setting)
    const given = request[name]
    if (given === undefined) continue
    const value = given === null ? null : check(given, name)
    if (value === null) delete config[setting]
    else config[setting] = value
  }
  return config
}

/**
 * Parses a stored config, dropping unknown members. Its rules are not validated, because they may have been written by
 * another registry that accepts different rules.
 */
export function storedConfig(value: Readonly<Record<string, unknown>>): Config {
  const known = Object.keys(CHECKS).flatMap((setting) => {
    const stored = value[setting] ?? null
    return stored === null ? [] : [[setting, setting === 'compatibilityLevel' ? parseLevel(stored) : stored]]
  })
  return Object.fromEntries(known) as Config
}

export function parseMode(value: unknown): Mode {
  const mode = String(value).toUpperCase() as Mode
  if (!MODES.includes(mode))
    throw restErrors.invalidMode(`Invalid mode '${String(value)}'. Use one of ${MODES.join(', ')}.`)
  return mode
}

/** Parses a stored mode. Confluent's FORWARD mode is not supported, and is treated as READONLY. */
export function storedMode(value: unknown): Mode {
  return value === 'FORWARD' ? 'READONLY' : parseMode(value)
}
