import { errorMessage, type LongIntegerJson } from '@millrace/base'
import { hasFields, type RecordFields } from '../values/record-value.ts'
import { DRAFT_2020, type Location, type Subschema, uriOf } from './documents.ts'
import { ExactNumbers } from './exact-numbers.ts'
import { asInPython, compilePattern } from './patterns.ts'
import { type Customize, type Documents, type Rule, RuleValidator, type Violation } from './rules.ts'

const isNumber = (value: unknown): boolean => typeof value === 'number'
const isLimit = (value: unknown): boolean => isNumber(value) || typeof value === 'boolean'
const isSchema = (value: unknown): boolean => typeof value === 'boolean' || hasFields(value)
const TYPES: readonly unknown[] = ['null', 'boolean', 'integer', 'number', 'string', 'array', 'object']

/** What the values of keywords must be. The library would ignore other values, or guess their meaning. */
const KEYWORD_TYPES: readonly (readonly [keywords: RegExp, expected: string, fits: (value: unknown) => boolean])[] = [
  [/^(?:min|max)(?:imum|Length|Items|Properties|Contains)$/, 'a number', isNumber],
  [/^multipleOf$/, 'a positive number', (value) => typeof value === 'number' && value > 0],
  [/^exclusiveM(?:in|ax)imum$/, 'a number', isLimit],
  [/^(?:enum|required|allOf|anyOf|oneOf|prefixItems)$/, 'a list', Array.isArray],
  [/^(?:properties|patternProperties|dependentRequired|dependentSchemas)$/, 'an object', hasFields],
  [/^(?:not|if|then|else|contains|propertyNames|additionalProperties)$/, 'a schema', isSchema],
  [/^(?:pattern|\$ref)$/, 'a string', (value) => typeof value === 'string'],
  [/^type$/, 'a JSON type, or a list of them', (value) => [value].flat().every((type) => TYPES.includes(type))],
]

/** With these keywords, a subschema that accepts too much can make the whole schema refuse a valid value. */
const INVERTING = ['not', 'oneOf', 'if', 'maxContains', 'unevaluatedProperties', 'unevaluatedItems']
/** Ends a validation that has reached something it cannot check, if the schema has one of those keywords. */
const UNCHECKED = new Error('the validation has reached a rule that it cannot check')
const VALID: readonly Violation[] = []
/**
 * The library compiles a schema only after 1,000 validations. Until then it follows a branch beyond its first broken
 * rule, and does not look at the rules behind a `$ref` that no value has reached.
 */
const WARM_UP_CALLS = 1_001
/** To explain a refusal, the library follows every branch to its end, which is exponential in a recursive schema. */
const MAX_EXPLAINED_CHOICES = 50_000
const UNEXPLAINED = new Error('is invalid, and has too many alternatives to say where')

/** Whose meaning the patterns have. */
type Dialect = 'draft' | 'python'

interface Context extends Location {
  readonly dialect: Dialect
}

interface ValidatorOptions {
  readonly checkPatterns: boolean
  /** Whether a value is also valid if it matches the patterns as Python reads them. */
  readonly acceptsPython: boolean
}

/** Validates JSON by the draft of its schema, with exact numbers. `format` is an annotation in every draft. */
export class JsonValidator {
  /** The rules that cannot be checked. They never cause a value to be refused. */
  readonly problems = new Set<string>()
  readonly #documents: Documents
  readonly #options: ValidatorOptions
  readonly #unresolved: ReadonlyMap<string, string>
  readonly #numbers = new ExactNumbers()
  readonly #byDraft: RuleValidator
  #asInPython: RuleValidator | undefined
  #inverts = false
  #hasPatterns = false
  #choicesLeft = Infinity

  constructor(documents: Documents, options: ValidatorOptions) {
    this.#documents = documents
    this.#options = options
    this.#unresolved = findUnresolved(documents)
    this.#byDraft = this.#compile('draft')
  }

  /** Returns the rules that a text breaks. `value` is the result of `JSON.parse`, or undefined if that has failed. */
  violations(json: string, value: unknown): readonly Violation[] {
    const found = value === undefined ? null : this.#numbers.tryRounded(json, [], () => this.#violationsOf(value))
    return found ?? this.#numbers.withStandIns(json, (exact) => this.#violationsOf(exact))
  }

  /**
   * Parses and validates in one pass, and returns the value with bigints as the only item of a list. Returns null if it
   * is invalid, or if doubles cannot decide that.
   */
  parseValid(json: LongIntegerJson): [unknown] | null {
    const slots: (readonly [holder: object, key: string | number, integer: bigint])[] = []
    const rounded: number[] = []
    const root = json.parse((integer, holder, key) => {
      const double = Number(integer)
      slots.push([holder, key, integer])
      rounded.push(double)
      return double
    })
    const found = root && this.#numbers.tryRounded(json.text, rounded, () => this.#violationsOf(root[0]))
    if (found?.length !== 0) return null
    for (const slot of slots) (slot[0] as Record<string | number, unknown>)[slot[1]] = slot[2]
    return root
  }

  #violationsOf(value: unknown): readonly Violation[] {
    const triesPython = this.#options.acceptsPython && this.#hasPatterns
    this.#choicesLeft = Infinity
    try {
      if (this.#byDraft.isValid(value)) return VALID
      if (triesPython && (this.#asInPython ??= this.#compile('python')).isValid(value)) return VALID
      this.#choicesLeft = MAX_EXPLAINED_CHOICES
      return this.#byDraft.violations(value)
    } catch (error) {
      if (error === UNCHECKED) return VALID
      if (error !== UNEXPLAINED) throw error
      return [{ instancePath: '', schemaPath: '#', message: UNEXPLAINED.message, params: {} }]
    }
  }

  #compile(dialect: Dialect): RuleValidator {
    const countChoice = (): boolean => {
      if (this.#choicesLeft-- === 0) throw UNEXPLAINED
      return true
    }
    const validator = new RuleValidator(this.#documents, (copy, subschema, pointer, uri, add) => {
      this.#inverts ||= INVERTING.some((keyword) => keyword in subschema)
      this.#hasPatterns ||= 'pattern' in subschema || 'patternProperties' in subschema
      this.#replaceKeywords(copy, subschema, { uri, pointer, dialect }).forEach(add)
      if (hasFields(copy['properties'])) copy['properties'] = withTagsFirst(copy['properties'])
      if ('oneOf' in copy || 'anyOf' in copy) add({ keyword: 'choice', message: '', test: countChoice })
    })
    for (let call = 0; call < WARM_UP_CALLS; call++)
      try {
        validator.isValid(null)
      } catch (error) {
        if (error !== UNCHECKED) throw error
      }
    return validator
  }

  /** Removes the keywords that the library must not or cannot check, and returns the rules that replace them. */
  #replaceKeywords(copy: Subschema, subschema: RecordFields, location: Context): Rule[] {
    const rules: Rule[] = []
    for (const [keyword, value] of Object.entries(copy)) {
      try {
        const rule = this.#replace(copy, keyword, location) ?? this.#numbers.rule(keyword, subschema)
        if (keyword === 'const' || keyword === 'enum') copy[keyword] = this.#numbers.constant(subschema[keyword]!)
        if (rule === null) continue
        rules.push(rule)
        delete copy[keyword]
      } catch (error) {
        // A `$ref` may point into what only looks like a keyword, such as a definition that is named `type`.
        if (!hasFields(value)) delete copy[keyword]
        const problem = `#${location.pointer}/${keyword} ${errorMessage(error)}`
        rules.push({ ...this.#uncheckedRule(keyword, () => true), onUsed: () => void this.problems.add(problem) })
      }
    }
    if (rules.some(({ keyword }) => keyword === 'patternProperties')) {
      delete copy['patternProperties']
      delete copy['additionalProperties']
    }
    return rules
  }

  /** Throws if a keyword cannot be checked. */
  #replace(copy: Subschema, keyword: string, location: Context): Rule | null {
    const value = copy[keyword]
    const [, expected, fits] = KEYWORD_TYPES.find(([keywords]) => keywords.test(keyword)) ?? []
    if (fits?.(value) === false) throw new Error(`must be ${expected}`)
    const missing = keyword === '$ref' ? this.#unresolved.get(uriOf(location)) : undefined
    if (missing !== undefined) throw new Error(`refers to ${missing}, which is not in the schema or its references`)
    if (keyword === 'items' && Array.isArray(value) && this.#draftOf(location) === DRAFT_2020)
      throw new Error('must be a schema, because draft 2020-12 has prefixItems for a list')
    if (keyword === 'pattern') {
      const pattern = usablePattern(value as string, location.dialect)
      if (!this.#options.checkPatterns) return this.#uncheckedRule(keyword, (part) => typeof part === 'string')
      const message = `must match pattern "${value as string}"`
      return { keyword, message, test: (part) => typeof part !== 'string' || pattern.test(part) }
    }
    if (keyword !== 'patternProperties') return null
    const patterns = Object.entries(value as Subschema).map(
      ([name, schema]) => [nameOfPattern(name, location.dialect), schema] as const,
    )
    copy[keyword] = Object.fromEntries(patterns)
    return this.#options.checkPatterns ? null : this.#uncheckedRule(keyword, hasFields)
  }

  #draftOf({ uri }: Location): unknown {
    return (this.#documents.byUri.get(uri) as RecordFields)['$schema']
  }

  #uncheckedRule(keyword: string, applies: (value: unknown) => boolean): Rule {
    const test = (value: unknown): boolean => {
      if (this.#inverts && applies(value)) throw UNCHECKED
      return true
    }
    return { keyword, message: '', test }
  }
}

/** Orders properties so that a tag rules out its branch before the library descends into the other properties. */
function withTagsFirst(properties: RecordFields): RecordFields {
  const isTag = (schema: unknown): number => Number(hasFields(schema) && ('const' in schema || 'enum' in schema))
  return Object.fromEntries(Object.entries(properties).sort(([, a], [, b]) => isTag(b) - isTag(a)))
}

function usablePattern(pattern: string, dialect: Dialect): RegExp {
  try {
    return dialect === 'python' ? asInPython(compilePattern(pattern)) : compilePattern(pattern)
  } catch (error) {
    throw new Error(`is not a supported regular expression: ${errorMessage(error)}`, { cause: error })
  }
}

/** Translates a key of `patternProperties`, which the library compiles by itself, without flags. */
function nameOfPattern(pattern: string, dialect: Dialect = 'draft'): string {
  const { source, flags } = usablePattern(pattern, dialect)
  if (/[ims]/.test(flags)) throw new Error('is not a supported regular expression: it has inline flags')
  return dialect === 'python' || /\\[ApPzZ]|\(\?P</.test(pattern) ? source : pattern
}

/**
 * Returns each `$ref` that points nowhere, by the URI of its subschema. The library reports one only when a value
 * reaches it, so this validates a value against all of them.
 */
function findUnresolved(documents: Documents): ReadonlyMap<string, string> {
  const uris: string[] = []
  const collect: Customize = (copy, _, pointer, uri) => {
    if (typeof copy['$ref'] === 'string') uris.push(uriOf({ uri, pointer }))
    withoutPatterns(copy)
  }
  const entry = (): Subschema => ({ $id: 'schema:/references', allOf: uris.map(($ref) => ({ $ref })) })
  const unresolved = new Map<string, string>()
  for (const { schemaPath, params } of new RuleValidator(documents, collect, { entry }).violations(null)) {
    const uri = uris[Number(/^#\/allOf\/(\d+)\/\$ref$/.exec(schemaPath)?.[1])]
    if (uri !== undefined && params['ref'] !== undefined && params['ref'] !== uri) unresolved.set(uri, params['ref'])
  }
  return unresolved
}

/** Removes the patterns that the library may be unable to compile, for a validator whose verdict is not used. */
export function withoutPatterns(copy: Subschema): void {
  const { pattern, patternProperties } = copy
  if (typeof pattern === 'string') delete copy['pattern']
  if (hasFields(patternProperties) && !Object.keys(patternProperties).every(isNativePattern))
    delete copy['patternProperties']
}

function isNativePattern(pattern: string): boolean {
  try {
    return nameOfPattern(pattern) === pattern
  } catch {
    return false
  }
}
