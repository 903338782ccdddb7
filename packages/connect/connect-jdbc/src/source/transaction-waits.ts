import type { SourceContext } from '@millrace/connect'
import type { OpenTransaction } from '../database/open-transactions.ts'
import type { SourceConfig } from './source-config.ts'

/** The pauses in which short transactions can end, so that they do not delay rows by a whole poll interval. */
const PAUSES_MS = [5, 20]

export interface Wait {
  readonly sinceMs: number
  isReported: boolean
}

/** The waits for open transactions. All tables of a task share them, so that each transaction is waited for once. */
export class TransactionWaits {
  /** Names the last transaction that polls have passed. It outlasts the transaction, because missed rows do too. */
  warning: string | null = null
  /** Empty if pausing for every table would delay rows longer than the next poll does. */
  readonly pausesMs: readonly number[]
  private readonly context: SourceContext<SourceConfig>
  private waits = new Map<string, Wait>()

  constructor(context: SourceContext<SourceConfig>, tableCount: number) {
    const othersMs = (tableCount - 1) * PAUSES_MS.reduce((sum, ms) => sum + ms)
    this.context = context
    this.pausesMs = othersMs < context.config['poll.interval.ms'] ? PAUSES_MS : []
  }

  /** Starts the waits for these transactions, and forgets all others. */
  update(open: readonly OpenTransaction[]): void {
    this.waits = new Map(open.map((one) => [one.id, this.waits.get(one.id) ?? startWait(one)]))
  }

  get(id: string): Wait | undefined {
    return this.waits.get(id)
  }

  reportPassed(wait: Wait, name: string): void {
    if (wait.isReported) return
    wait.isReported = true
    const problem = `the source stopped waiting for ${name} at ${new Date().toISOString()}, because it was open for over a minute. Any rows that it writes to the polled tables can be missed. To keep waiting, set strict.guards.enable=true`
    this.context.log.warn({ problem }, 'stopped waiting for an open transaction')
    this.warning = `warning: ${problem}`
  }
}

function startWait(transaction: OpenTransaction): Wait {
  const ageMs = transaction.isRecovered ? 0 : (transaction.ageMs ?? 0)
  return { sinceMs: Date.now() - ageMs, isReported: false }
}
