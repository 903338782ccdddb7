import { durationText, sizeText } from '@millrace/base'
import type { MoveWatcher } from '@millrace/operations'
import { commandProcess } from '../command-process.ts'
import { printJson } from '../output.ts'

/** How often progress is printed: as JSON or on a terminal, and to a file. */
const SHOWN_MS = 1_000
const LOGGED_MS = 10_000

/** Prints how much has been moved, at which rate, and how long the rest takes. */
export class MoveProgress implements MoveWatcher {
  private readonly json: boolean
  private readonly stderr = commandProcess().stderr
  private readonly isTerminal = this.stderr.isTTY
  private readonly startedAt = performance.now()
  private shownAt = performance.now()
  private totalBytes = 0
  private totalPartitions = 0
  private movedBytes = 0
  private movedPartitions = 0

  constructor({ json }: { readonly json: boolean }) {
    this.json = json
  }

  get partitions(): number {
    return this.movedPartitions
  }

  get bytes(): number {
    return this.movedBytes
  }

  /** Adds work that was planned. */
  expect(partitions: number, bytes: number): void {
    this.totalPartitions += partitions
    this.totalBytes += bytes
  }

  /** Counts moves that have ended. */
  moved(partitions: number, bytes: number): void {
    this.movedPartitions += partitions
    this.movedBytes += bytes
  }

  get isDue(): boolean {
    return performance.now() - this.shownAt >= (this.json || this.isTerminal ? SHOWN_MS : LOGGED_MS)
  }

  /** Prints a line, with what the present group of moves has done so far. */
  show({ partitions, bytes }: { readonly partitions: number; readonly bytes: number }): void {
    this.shownAt = performance.now()
    const movedBytes = Math.min(this.totalBytes, this.movedBytes + bytes)
    const remainingBytes = this.totalBytes - movedBytes
    const bytesPerSecond = Math.round((1_000 * movedBytes) / Math.max(1, this.shownAt - this.startedAt))
    const secondsLeft = bytesPerSecond === 0 ? null : Math.ceil(remainingBytes / bytesPerSecond)
    const { totalPartitions } = this
    const movedPartitions = this.movedPartitions + partitions
    if (this.json)
      return printJson({
        event: 'progress',
        movedBytes,
        remainingBytes,
        bytesPerSecond,
        secondsLeft,
        movedPartitions,
        remainingPartitions: totalPartitions - movedPartitions,
      })
    const left = secondsLeft === null ? '' : `, ${durationText(secondsLeft * 1_000)} left`
    const line = `${sizeText(movedBytes)} moved, ${sizeText(remainingBytes)} remaining, ${sizeText(bytesPerSecond)}/s${left} (${movedPartitions} of ${totalPartitions} partitions)`
    this.stderr.write(this.isTerminal ? `\r\u001B[K${line}` : `${line}\n`)
  }

  /** Ends the line on a terminal, so that other text can follow. */
  endLine(): void {
    if (this.isTerminal && !this.json) this.stderr.write('\r\u001B[K')
  }
}
