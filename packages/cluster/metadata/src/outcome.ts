import { ErrorCode } from '@millrace/base'
import { partitionIdKey } from './image/image.ts'
import type { Outcome, ReplicaName } from './requests.ts'

/** The outcome of a successful request. */
export const succeeded: Outcome = Object.freeze({ error: ErrorCode.NONE, message: null })

/**
 * The length limit for error messages. They can quote long names from the request, and a response string is limited to
 * 32,767 bytes.
 */
const MAX_MESSAGE_LENGTH = 8000

/** Thrown to reject one part of a request; it never leaves this package. */
export class Rejected extends Error {
  override readonly name = 'Rejected'
  readonly code: ErrorCode

  constructor(code: ErrorCode, message: string) {
    super(message.length > MAX_MESSAGE_LENGTH ? `${message.slice(0, MAX_MESSAGE_LENGTH)}…` : message)
    this.code = code
  }

  /** The outcome to return for a caught error. Errors of other classes are bugs and are rethrown. */
  static outcome(error: unknown): Outcome {
    if (error instanceof Rejected) return { error: error.code, message: error.message }
    throw error
  }
}

/** The names that occur more than once. */
export function duplicates(names: readonly string[]): ReadonlySet<string> {
  const seen = new Set<string>()
  const twice = new Set<string>()
  for (const name of names) (seen.has(name) ? twice : seen).add(name)
  return twice
}

/** Whether a request names this partition for the first time. Adds it to `seen`. */
export function isFirstMention(seen: Set<string>, partition: ReplicaName): boolean {
  const before = seen.size
  return seen.add(partitionIdKey(partition)).size > before
}
