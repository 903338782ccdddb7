import { restErrors, type RestError } from './rest-error.ts'

export const DEFAULT_CONTEXT = '.'
/** A pseudo-context whose settings apply to all contexts. It has no subjects. */
export const GLOBAL_CONTEXT = '.__GLOBAL'

/** The maximum length of a subject, which leaves room for any topic name plus a suffix. */
const MAX_CHARACTERS = 1000
/** Subject names that Confluent's registry reserves. */
const RESERVED = ['__GLOBAL', '__EMPTY']

/** A subject's context and name. An empty name refers to the context itself. */
export interface SubjectName {
  /** The context's name, including its leading dot. */
  readonly context: string
  readonly name: string
}

/** Parses `:.context:name`, or a plain `name` in the default context. */
export function parseSubject(text: string): SubjectName {
  if (!text.startsWith(':.')) return { context: DEFAULT_CONTEXT, name: text }
  const end = text.indexOf(':', 1)
  if (end < 0) return { context: text.slice(1), name: '' }
  return { context: text.slice(1, end), name: text.slice(end + 1) }
}

export function writeSubject({ context, name }: SubjectName): string {
  return context === DEFAULT_CONTEXT ? name : `:${context}:${name}`
}

/** Returns the canonical spelling of a subject, such as `orders` for `:.:orders`. */
export function plainSubject(text: string): string {
  return writeSubject(parseSubject(text))
}

/** Strips the colons from a context name in a URL, which some clients write as `:.test:`. */
export function plainContext(text: string): string {
  return text.replace(/^:(.*?):?$/, '$1')
}

/**
 * Returns the fully qualified name of a referenced subject. A name without a context prefix belongs to the referring
 * schema's context.
 */
export function subjectOfReference(reference: string, context: string): string {
  return reference.startsWith(':.') ? plainSubject(reference) : writeSubject({ context, name: reference })
}

/** Throws if schemas can't be registered under this name. */
export function checkSubject(subject: string): void {
  const { context, name } = parseSubject(subject)
  if (name === '') throw invalid(subject, 'it is empty')
  if (context === GLOBAL_CONTEXT) throw invalid(subject, `the context ${GLOBAL_CONTEXT} has only settings`)
  if (RESERVED.includes(name)) throw invalid(subject, 'the name is reserved')
  checkSettingsSubject(subject)
}

/** Throws if the name is not a valid subject or context for settings. */
export function checkSettingsSubject(subject: string): void {
  if (subject.length > MAX_CHARACTERS) throw invalid(subject, `it has more than ${MAX_CHARACTERS} characters`)
  if (/\p{Cc}/u.test(subject)) throw invalid(subject, 'it has control characters')
  // Reject a name with several context prefixes, which would be read back as a different subject.
  if (plainSubject(subject) !== subject) throw invalid(subject, 'it has more than one context')
}

function invalid(subject: string, problem: string): RestError {
  return restErrors.invalidSubject(`The subject '${subject.slice(0, 100)}' is not valid: ${problem}.`)
}

/** Builds the filter for a subject prefix. `:*:orders` matches subjects that begin with `orders` in any context. */
export function subjectFilter(prefix: string): (subject: SubjectName) => boolean {
  if (prefix.startsWith(':*:')) {
    const wanted = prefix.slice(3)
    return ({ name }) => name.startsWith(wanted)
  }
  const wanted = parseSubject(prefix)
  return ({ context, name }) => context === wanted.context && name.startsWith(wanted.name)
}
