import { countText, stopwatchText } from '@millrace/base'
import type { ChaosProgress } from '@millrace/chaos'
import { commandProcess } from './command-process.ts'
import { ExitCodeError } from './failure.ts'

/** An unstable service gives different results even without faults, so its check shows nothing either way. */
export const VERDICT_EXIT_CODES = { passed: 0, failed: 1, inconclusive: 3, unstable: 3 } as const

/** Ends a check with an error. That must neither look like the verdict `failed`, nor hide one that was reached. */
export function failCheck(error: unknown): never {
  const { failed, inconclusive } = VERDICT_EXIT_CODES
  throw new ExitCodeError(commandProcess().exitCode === failed ? failed : inconclusive, error)
}

/** The maximum interval between status lines when the output is not a terminal. */
const QUIET_MS = 10_000
/** How often the progress is reported. */
const TICK_MS = 1_000
/** If the harness's event loop delay exceeds this, the machine is short of CPU time. */
const BUSY_MS = 1_000
const PHASES: Readonly<Record<ChaosProgress['phase'], string>> = {
  starting: 'starting the cluster and the clients',
  faults: 'no fault',
  healing: 'all faults are healed: waiting for the cluster to recover',
  checking: 'reading all records with new clients, and checking the history',
}

/**
 * Shows the status of a chaos run on standard error. A terminal shows one updating line. Other outputs get a new line
 * whenever the faults change.
 */
export class ChaosLine {
  private readonly stderr = commandProcess().stderr
  private readonly isTerminal = this.stderr.isTTY
  private before = { elapsedMs: 0, operations: 0 }
  private perSecond = 0
  private maxLateMs = 0
  private shown = ''
  private timestampMs = 0

  readonly show = (progress: ChaosProgress): void => {
    const what = presentText(progress)
    this.measure(progress)
    const rate = String(this.perSecond).padStart(4)
    const text = `${stopwatchText(progress.elapsedMs).padStart(5, '0')}  ${countText(progress.operations).padStart(9)} operations  ${rate}/s  ${what}`
    if (this.isTerminal) this.stderr.write(`\r\x1b[K${text.slice(0, this.stderr.columns - 1)}`)
    else if (what !== this.shown || progress.elapsedMs - this.timestampMs >= QUIET_MS) {
      this.stderr.write(`${text}\n`)
      this.timestampMs = progress.elapsedMs
    }
    this.shown = what
  }

  /** Clears the status line, and warns if this machine was too busy for reliable results. */
  end(): void {
    if (this.isTerminal) this.stderr.write('\r\x1b[K')
    if (this.maxLateMs < BUSY_MS) return
    const seconds = (this.maxLateMs / 1_000).toFixed(1)
    this.stderr.write(
      `This machine was overloaded: the harness stalled for up to ${seconds} s. That may have caused violations of the timing invariants: no-progress, slow-recovery, not-whole and unreadable.\n`,
    )
  }

  private measure({ elapsedMs, operations }: ChaosProgress): void {
    const sinceMs = elapsedMs - this.before.elapsedMs
    if (sinceMs < TICK_MS / 2) return
    this.perSecond = Math.round(((operations - this.before.operations) * 1_000) / sinceMs)
    this.maxLateMs = Math.max(this.maxLateMs, sinceMs - TICK_MS)
    this.before = { elapsedMs, operations }
  }
}

function presentText({ phase, faults }: ChaosProgress): string {
  return phase === 'faults' && faults.length > 0
    ? faults.map(({ kind, detail }) => `${kind} ${detail}`).join('  +  ')
    : PHASES[phase]
}
