// Decides which log fields a debug bundle includes. Text fields are excluded unless they are listed here.
import { IoError, type LogFields } from '@millrace/base'
import type { LoggerName } from '@millrace/settings'

const LEFT_OUT = '(left out)'
const MAX_CHARACTERS = 500
const MAX_ITEMS = 20
const MAX_DEPTH = 2

/** Fields that are safe to share, because they hold only names, IDs, addresses, paths or states. */
const NAME_FIELDS: ReadonlySet<string> = new Set(
  `addresses advertised api clientId clusterId code commit directory directoryId file from group groups host incarnation
  keys kind listener listeners logger mechanism operation path phase principal remote request resource role services
  setting signal snapshot state subjects to topic topicId topics transactionalId validTo version`.split(/\s+/),
)

/**
 * Fields that are safe to share only from the broker and controller loggers. In other loggers, they can quote a token,
 * a schema, a record, or a password that was typed as a user name.
 */
const ROLE_FIELDS: ReadonlySet<string> = new Set(['detail', 'problem', 'reason', 'user', 'why'])
const ERROR_FIELDS: ReadonlySet<string> = new Set(['error', 'errors'])
const ERROR_CODE = /^[A-Z][A-Z_]*$/

/**
 * Redacts a log line's fields. Numbers, booleans and allowlisted strings are kept, and any other value is replaced with
 * a marker.
 */
export function shareableFields(fields: LogFields, logger: LoggerName | null): LogFields {
  const isListed = (name: string, text: string): boolean =>
    NAME_FIELDS.has(name) ||
    (ERROR_FIELDS.has(name) && ERROR_CODE.test(text)) ||
    (ROLE_FIELDS.has(name) && (logger === 'broker' || logger === 'controller'))
  const select = (name: string, value: unknown, depth: number): unknown => {
    if (value === null || value === undefined || typeof value === 'number' || typeof value === 'boolean') return value
    if (typeof value === 'string') return isListed(name, value) ? withoutUrls(value.slice(0, MAX_CHARACTERS)) : LEFT_OUT
    if (value instanceof Error) return shareableError(value)
    if (!Array.isArray(value) || depth === MAX_DEPTH) return LEFT_OUT
    const items = value.slice(0, MAX_ITEMS).map((item) => select(name, item, depth + 1))
    return value.length > MAX_ITEMS ? [...items, LEFT_OUT] : items
  }
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, select(name, value, 0)]))
}

/** Redacts the URLs in a message, because several parts of a URL can hold credentials. */
export function withoutUrls(text: string): string {
  return text.replaceAll(/https?:\/\/\S+/gi, LEFT_OUT)
}

/**
 * Redacts an error. Only I/O errors keep their messages, because other errors, such as a parser's, can quote their
 * input.
 */
function shareableError(error: Error): unknown {
  if (error instanceof IoError) return withoutUrls(error.message.slice(0, MAX_CHARACTERS))
  const { name, message, stack = '', code } = error as Error & { readonly code?: unknown }
  const start = stack.indexOf(message)
  return {
    type: name,
    code: typeof code === 'number' || (typeof code === 'string' && ERROR_CODE.test(code)) ? code : undefined,
    message: LEFT_OUT,
    stack: start < 0 ? null : stack.slice(start + message.length).match(/(?<=^ {4}at ).+/gm),
  }
}
