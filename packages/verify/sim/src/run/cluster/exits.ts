import { Violation } from '@millrace/history-checker'
import { errorMessage, IoError, MillraceError } from '@millrace/base'
import { UncaughtError } from '@millrace/sim-world'
import type { NodeExit } from './sim-node.ts'

/** Describes how a process exited. */
export function describeExit(end: NodeExit): string {
  if (end.how === 'fatal') return `stopped itself: ${end.code}: ${errorMessage(end.cause)}`
  return end.how === 'refused' ? `could not start: ${errorMessage(end.cause)}` : end.how
}

/**
 * Returns a violation if the process exited because of a broken invariant, a full disk, or an error that no injected
 * fault explains. `touched` is true if a fault was injected into the node's disk.
 */
export function forbiddenExit(end: NodeExit, touched: boolean): Violation | null {
  if (end.how !== 'fatal' && end.how !== 'refused') return null
  if (end.how === 'fatal' && end.code === 'broken-invariant')
    return new Violation('node-invariant', errorStack(end.cause))
  // A full disk must never stop a node: its data is intact, and a stopped node cannot free space.
  if (end.how === 'fatal' && end.cause instanceof IoError && end.cause.code === 'ENOSPC')
    return new Violation('ended-by-full-disk', errorStack(end.cause))
  if (touched && (end.how === 'fatal' || isDiskError(end.cause))) return null
  return new Violation(end.how === 'fatal' ? end.code : 'start-refused', errorStack(end.cause))
}

/**
 * Converts an error from `drive` into a violation. Anything but a `Violation` or an `UncaughtError` is a bug in the
 * simulator, and is rethrown.
 */
export function asViolation(error: unknown): Violation {
  if (error instanceof Violation) return error
  if (error instanceof UncaughtError) return new Violation('uncaught', error.message)
  throw error
}

/** Whether the process could not start because of the content of its disk. The next start will fail, too. */
export function refusedStart(end: NodeExit): boolean {
  return end.how === 'refused' || (end.how === 'fatal' && isCorruptionError(end.cause))
}

/** Whether the process exited because its disk did not respond in time. */
export function gaveUpOnDisk(end: NodeExit): boolean {
  return 'cause' in end && end.cause instanceof IoError && end.cause.message.startsWith('the disk does not respond')
}

/** Whether a start failed because of a disk error or the content of the disk. */
function isDiskError(cause: unknown): boolean {
  const failed = cause instanceof IoError || (cause instanceof MillraceError && cause.code === 'IO_FAILED')
  return failed || isCorruptionError(cause)
}

function isCorruptionError(cause: unknown): boolean {
  return cause instanceof MillraceError && (cause.code === 'DIRECTORY_FOREIGN' || cause.code === 'STORE_DAMAGED')
}

export function errorStack(cause: unknown): string {
  return cause instanceof Error ? (cause.stack ?? cause.message) : String(cause)
}
