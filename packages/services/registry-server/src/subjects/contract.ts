import { isObject } from '@millrace/base'
import { restErrors } from './rest-error.ts'

/** The metadata of a schema. The registry stores it for clients, which use it to encrypt fields. */
export interface Metadata {
  readonly tags?: Readonly<Record<string, readonly string[]>>
  readonly properties?: Readonly<Record<string, string>>
  readonly sensitive?: readonly string[]
}

export interface Rule {
  readonly name: string
  readonly kind?: string
  readonly mode?: string
  readonly type?: string
  readonly [member: string]: unknown
}

const RULE_LISTS = ['migrationRules', 'domainRules', 'encodingRules'] as const

/** Rules that clients apply to records. */
export type RuleSet = { readonly [List in (typeof RULE_LISTS)[number]]?: readonly Rule[] } & {
  readonly enableAt?: string
}

export interface Contract {
  readonly metadata: Metadata | null
  readonly ruleSet: RuleSet | null
}

/** The metadata property in which a client can state the version that it expects. */
export const VERSION_PROPERTY = 'confluent:version'

const KINDS = ['TRANSFORM', 'CONDITION']
const MODES = { migrationRules: ['UPGRADE', 'DOWNGRADE', 'UPDOWN'], other: ['WRITE', 'READ', 'WRITEREAD'] }

/** The maximum length of metadata or rules as JSON. This is ten times the largest seen in practice. */
const MAX_CHARACTERS = 200_000

type Members = Record<string, unknown>

function isStringArray(value: unknown): boolean {
  return Array.isArray(value) && value.every((item) => typeof item === 'string')
}

function checkSize(value: unknown, name: string): void {
  const { length } = JSON.stringify(value)
  if (length > MAX_CHARACTERS)
    throw restErrors.tooLarge(`${name} has ${length} characters, but at most ${MAX_CHARACTERS} are allowed.`)
}

export function validateMetadata(value: unknown, name = 'metadata'): Metadata | null {
  if (value === undefined || value === null) return null
  checkSize(value, name)
  const wrong = (what: string): Error => restErrors.invalidSchema(`${name} ${what}.`)
  if (!isObject(value)) throw wrong('must be an object')
  const { tags, properties, sensitive } = value
  if (tags && !(isObject(tags) && Object.values(tags).every(isStringArray)))
    throw wrong('must have lists of strings as tags')
  if (sensitive && !isStringArray(sensitive)) throw wrong('must have a list of strings as sensitive')
  if (!properties) return value
  if (!isObject(properties) || Object.values(properties).some((item) => typeof item === 'object'))
    throw wrong('must have strings as properties')
  const texts = Object.entries(properties).map(([key, item]) => [key, String(item)])
  return { ...value, properties: Object.fromEntries(texts) }
}

export function validateRuleSet(value: unknown, name = 'ruleSet'): RuleSet | null {
  if (value === undefined || value === null) return null
  checkSize(value, name)
  if (!isObject(value)) throw restErrors.invalidRules(`${name} must be an object.`)
  const names = new Set<string>()
  for (const list of RULE_LISTS) {
    const rules = value[list] ?? []
    if (!Array.isArray(rules)) throw restErrors.invalidRules(`${name}.${list} must be a list.`)
    for (const rule of rules) {
      const problem = isObject(rule) ? problemOfRule(rule, list) : 'it is not an object'
      const text = String((rule as Members | null)?.['name'])
      if (problem !== null)
        throw restErrors.invalidRules(`The rule ${text} of ${name}.${list} is not valid: ${problem}.`)
      if (names.has(text)) throw restErrors.invalidRules(`${name} has two rules with the name ${text}.`)
      names.add(text)
    }
  }
  return value
}

function problemOfRule(rule: Members, list: (typeof RULE_LISTS)[number]): string | null {
  const { name, kind = null, mode = null, type } = rule
  if (typeof name !== 'string' || !/^[\p{L}_][\p{L}\p{Nd}_-]{0,255}$/u.test(name))
    return 'its name must begin with a letter, and have up to 256 letters, digits, - and _'
  if (kind !== null && !KINDS.includes(kind as string)) return `its kind must be one of ${KINDS.join(', ')}`
  const modes = list === 'migrationRules' ? MODES.migrationRules : MODES.other
  if (mode !== null && !modes.includes(mode as string)) return `its mode must be one of ${modes.join(', ')}`
  return typeof type === 'string' ? null : 'it has no type'
}

/** Merges metadata. Entries of `over` replace those of `under` with the same name. */
export function mergeMetadata(under: Metadata | null, over: Metadata | null): Metadata | null {
  if (under === null || over === null) return over ?? under
  const sensitive = [...new Set([...(under.sensitive ?? []), ...(over.sensitive ?? [])])]
  return {
    ...under,
    ...over,
    ...((under.tags ?? over.tags) && { tags: { ...under.tags, ...over.tags } }),
    ...((under.properties ?? over.properties) && { properties: { ...under.properties, ...over.properties } }),
    ...(sensitive.length > 0 && { sensitive }),
  }
}

export function mergeRuleSets(under: RuleSet | null, over: RuleSet | null): RuleSet | null {
  if (under === null || over === null) return over ?? under
  const merged = RULE_LISTS.flatMap((list) => {
    const names = new Set(over[list]?.map(({ name }) => name))
    const rules = [...(under[list] ?? []).filter(({ name }) => !names.has(name)), ...(over[list] ?? [])]
    return rules.length === 0 ? [] : [[list, rules]]
  })
  return { ...under, ...over, ...(Object.fromEntries(merged) as RuleSet) }
}

/** Updates the version property if the metadata has one. A null `version` removes it. */
export function withVersion(metadata: Metadata | null, version: number | null): Metadata | null {
  if (metadata?.properties?.[VERSION_PROPERTY] === undefined) return metadata
  const { [VERSION_PROPERTY]: _, ...others } = metadata.properties
  const properties = version === null ? others : { ...others, [VERSION_PROPERTY]: String(version) }
  return { ...metadata, properties }
}

export function ruleTypes(ruleSet: RuleSet | null): readonly unknown[] {
  return RULE_LISTS.flatMap((list) => ruleSet?.[list] ?? []).map(({ type }) => type)
}

const sortedEntries = (value: unknown): readonly [string, unknown][] =>
  Object.entries(value ?? {}).sort(([a], [b]) => (a < b ? -1 : 1))
const sortedTexts = (value: unknown): Iterable<string> => new Set(Array.isArray(value) ? value.map(String).sort() : [])
const flagged = (value: object | null): readonly string[] => (value === null ? [] : ['\u0001'])

/**
 * Returns the parts of the metadata and rules that are hashed into a schema's GUID, in the order that Confluent's
 * clients use.
 */
export function partsOfContract(contract: Contract): readonly string[] {
  return contract.metadata === null && contract.ruleSet === null ? [] : [...parts(contract)]
}

function* parts({ metadata, ruleSet }: Contract): Generator<string> {
  yield* flagged(metadata)
  for (const [name, tags] of sortedEntries(metadata?.tags)) yield* [name, ...sortedTexts(tags)]
  for (const [name, value] of sortedEntries(metadata?.properties)) yield* [name, String(value)]
  yield* sortedTexts(metadata?.sensitive)
  yield* flagged(ruleSet)
  for (const list of RULE_LISTS) for (const rule of ruleSet?.[list] ?? []) yield* partsOfRule(rule)
  if (typeof ruleSet?.enableAt === 'string') yield ruleSet.enableAt
}

function* partsOfRule(rule: Rule): Generator<string> {
  const text = (name: string, fallback = ''): string => (typeof rule[name] === 'string' ? rule[name] : fallback)
  yield* [text('name'), text('doc'), text('kind', 'TRANSFORM'), text('mode', 'WRITEREAD'), text('type')]
  yield* sortedTexts(rule['tags'])
  for (const [name, value] of sortedEntries(rule['params'])) yield* [name, String(value)]
  yield* [text('expr'), text('onSuccess'), text('onFailure')]
  if (rule['disabled'] === true) yield '\u0001'
}
