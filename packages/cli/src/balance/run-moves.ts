import { type OngoingMove, cancelMoves, type Mover, type PlannedMove, withMover } from '@millrace/operations'
import type { Client } from '@millrace/client'
import { commandProcess } from '../command-process.ts'
import type { ClusterOptions } from '../connect.ts'
import { UsageError } from '../failure.ts'
import { note, print, printJson } from '../output.ts'
import { type ShutdownSignal, signalExitCode, onShutdownSignal } from '../signals.ts'
import { partitionsText } from './plan-output.ts'
import { ProgressPrinter } from './progress.ts'

/** The options of the commands that move partitions. */
export interface MoveOptions extends ClusterOptions {
  /** The replication throttle for each broker, in bytes per second. */
  readonly throttle?: number
  readonly dryRun?: boolean
  readonly cancel?: boolean
}

/** What a command needs to run reassignments. */
export interface MoveRun {
  readonly mover: Mover
  readonly progress: ProgressPrinter
  /** Aborted when the user interrupts the command. */
  readonly stop: AbortSignal
}

export function checkMoveOptions({ cancel, dryRun, throttle }: MoveOptions): void {
  if (cancel === true && (dryRun === true || throttle !== undefined))
    throw new UsageError('--cancel cannot be combined with --dry-run or --throttle.', 'Use --cancel alone.')
}

/**
 * Runs `work` with a replication throttle, and removes the throttle afterwards. The first Ctrl-C lets running
 * reassignments complete, and the second exits immediately. Returns a signal that is aborted if the user interrupted.
 */
export async function runMoves(
  client: Client,
  { throttle, json = false }: MoveOptions,
  work: (run: MoveRun) => Promise<void>,
): Promise<AbortSignal> {
  const progress = new ProgressPrinter({ json })
  const stopping = new AbortController()
  const warn = (text: string): void => {
    progress.endLine()
    note(text)
  }
  onShutdownSignal((signal: ShutdownSignal) => {
    commandProcess().exitCode = signalExitCode(signal)
    stopping.abort()
    warn('Stopping after the reassignments in progress. Press Ctrl-C again to leave them to the cluster.')
  })
  const stop = stopping.signal
  await withMover({ client, bytesPerSecond: throttle ?? null, progress, stop, warn }, (mover) =>
    work({ mover, progress, stop }).finally(() => progress.endLine()),
  )
  return stop
}

/** Tells the user that the command is waiting for the reassignments of an earlier command. */
export function noteEarlier({ length }: readonly OngoingMove[]): void {
  note(`Finishing ${partitionsText(length)} of an earlier command first.`)
}

/** Cancels and prints the running reassignments that the `meant` predicate selects. */
export async function cancelRunning(
  client: Client,
  { json }: MoveOptions,
  meant: (move: PlannedMove) => boolean,
): Promise<void> {
  const count = await cancelMoves(client, meant, ({ topic, partition, replicas }) => {
    if (json === true) printJson({ event: 'cancelled', topic, partition, replicas })
    else print(`${topic}-${partition} stays on ${replicas.join(', ')}.\n`)
  })
  if (count === 0) note('No reassignments are in progress.')
}
