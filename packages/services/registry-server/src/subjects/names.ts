import { restErrors, type RestError } from './rest-error.ts'

export const DEFAULT_CONTEXT = '.'
/** Has settings for all contexts, and no subjects. */
export const GLOBAL_CONTEXT = '.__GLOBAL'

/** Longer than any topic name with a suffix. */
const MAX_CHARACTERS = 1000
/** Names with a meaning of their own in Confluent's registry. */
const RESERVED = ['__GLOBAL', '__EMPTY']

/** A subject of a context. Without a name it stands for the context itself. */
export interface SubjectName {
  /** Begins with a dot. */
  readonly context: string
  readonly name: string
}

/** Clients write `:.context:name`, and only `name` in the default context. */
export function parseSubject(text: string): SubjectName {
  if (!text.startsWith(':.')) return { context: DEFAULT_CONTEXT, name: text }
  const end = text.indexOf(':', 1)
  if (end < 0) return { context: text.slice(1), name: '' }
  return { context: text.slice(1, end), name: text.slice(end + 1) }
}

export function writeSubject({ context, name }: SubjectName): string {
  return context === DEFAULT_CONTEXT ? name : `:${context}:${name}`
}

/** The same subject always gets the same text, such as `orders` for `:.:orders`. */
export function plainSubject(text: string): string {
  return writeSubject(parseSubject(text))
}

/** The name of a context in a URL, which some clients write as `:.test:`. */
export function plainContext(text: string): string {
  return text.replace(/^:(.*?):?$/, '$1')
}

/** A reference without a context means the context of the schema that has it. */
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

/** Throws if there can't be settings for this subject or context. */
export function checkSettingsSubject(subject: string): void {
  if (subject.length > MAX_CHARACTERS) throw invalid(subject, `it has more than ${MAX_CHARACTERS} characters`)
  if (/\p{Cc}/u.test(subject)) throw invalid(subject, 'it has control characters')
  // Its records would be read as those of another subject.
  if (plainSubject(subject) !== subject) throw invalid(subject, 'it has more than one context')
}

function invalid(subject: string, problem: string): RestError {
  return restErrors.invalidSubject(`The subject '${subject.slice(0, 100)}' is not valid: ${problem}.`)
}

/** Which subjects a list has: `:*:orders` means those of all contexts that begin with `orders`. */
export function subjectFilter(prefix: string): (subject: SubjectName) => boolean {
  if (prefix.startsWith(':*:')) {
    const wanted = prefix.slice(3)
    return ({ name }) => name.startsWith(wanted)
  }
  const wanted = parseSubject(prefix)
  return ({ context, name }) => context === wanted.context && name.startsWith(wanted.name)
}
