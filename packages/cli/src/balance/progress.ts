import { durationText, sizeText } from '@millrace/base'
import { MoveProgress } from '@millrace/operations'
import { commandProcess } from '../command-process.ts'
import { printJson } from '../output.ts'
import { StatusLine } from '../status-line.ts'

/** The interval between progress updates on a terminal or in JSON. Plain text to a file or pipe uses `LOGGED_MS`. */
const SHOWN_MS = 1_000
const LOGGED_MS = 10_000

/** Prints the amount of data moved, the rate and the remaining time. */
export class ProgressPrinter extends MoveProgress {
  private readonly json: boolean
  private readonly status = new StatusLine({ shownMs: 0, loggedMs: 0 })

  constructor({ json }: { readonly json: boolean }) {
    super(json || commandProcess().stderr.isTTY ? SHOWN_MS : LOGGED_MS)
    this.json = json
  }

  override show(running: { readonly partitions: number; readonly bytes: number }): void {
    super.show(running)
    const { bytes: movedBytes, partitions: movedPartitions, totalPartitions, bytesPerSecond, secondsLeft } = this
    const remainingBytes = this.totalBytes - movedBytes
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
    this.status.show(() => line)
  }

  /** Clears the progress line on a terminal, so that other text can follow. */
  endLine(): void {
    if (!this.json) this.status.clear()
  }
}
