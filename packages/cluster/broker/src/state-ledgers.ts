import {
  STATE_BUDGETS,
  type StateBudgets,
  type StateClaim,
  type StateHolder,
  type StateKind,
  StateLedger,
  type StateReport,
  type World,
} from '@millrace/base'

const WARNING_INTERVAL_MS = 60_000

const WARNINGS: Readonly<Record<StateKind, string>> = {
  producers: 'new producers are delayed to stay within their memory budget: make the top client reuse one producer',
  abortedTransactions:
    'producers are slowed after an abort, because aborted transactions exceed their memory budget: make the top client abort less often or shorten the retention of its topics',
  groups:
    'new groups, members or offsets are refused to stay within their memory budget: make the top client reuse its group ID and run millrace group prune',
  transactionalIds:
    'new transactional IDs are refused to stay within their memory budget: make the top client reuse its transactional ID and run millrace transaction prune',
  queues:
    'new share partitions are refused to stay within their memory budget: make the top client reuse its group ID and delete the unused share groups',
  topics:
    'topics are not created automatically, to stay within their memory budget: make the top client reuse its topics and delete the unused ones',
}

type LedgersWorld = Pick<World, 'log' | 'clock' | 'stateBudgets'>

/** A broker's ledgers, one for each kind of state that clients create. */
export class StateLedgers {
  private readonly world: LedgersWorld
  private readonly kinds = new Map<StateKind, { ledger: StateLedger; holder: StateHolder; warnedMs: number }>()

  constructor(world: LedgersWorld) {
    this.world = world
  }

  /** Opens the ledger of a kind. Until then, all its claims are admitted. */
  track(kind: StateKind, holder: StateHolder): void {
    const limits = { budgetBytes: () => this.budgetBytes(kind), capacityBytes: () => this.capacityBytes(kind) }
    this.kinds.set(kind, { ledger: new StateLedger(kind, holder, limits), holder, warnedMs: -Infinity })
  }

  budgetBytes(name: keyof StateBudgets): number {
    return this.world.stateBudgets?.[name] ?? STATE_BUDGETS[name]
  }

  /** Returns the part of the total budget that is unused. It is negative if the total is exceeded. */
  spareBytes(): number {
    let bytes = this.budgetBytes('total')
    for (const { holder } of this.kinds.values()) bytes -= holder.usedBytes()
    return bytes
  }

  /** Returns how much stored state of a kind may be loaded: its budget, or all that the other kinds leave unused. */
  capacityBytes(kind: StateKind): number {
    return Math.max(this.budgetBytes(kind), this.spareBytes() + (this.kinds.get(kind)?.holder.usedBytes() ?? 0))
  }

  /** Returns whether the state may be created, and logs refusals. See `StateLedger` for the rule. */
  admit(kind: StateKind, claim: StateClaim): boolean {
    const entry = this.kinds.get(kind)
    const { nowMs } = this
    if (entry === undefined || entry.ledger.admit(claim, nowMs)) return true
    if (nowMs - entry.warnedMs < WARNING_INTERVAL_MS) return false
    entry.warnedMs = nowMs
    const { usedBytes, budgetBytes, rejected, top } = entry.ledger.report(nowMs)
    const refused = { id: claim.name.slice(0, 249), client: claim.owner.clientId.slice(0, 249) }
    const fields = { ...refused, topClient: top[0], usedBytes, budgetBytes, rejected }
    this.world.log.warn(fields, `${WARNINGS[kind]}, or add memory`)
    return false
  }

  reports(): readonly StateReport[] {
    return Array.from(this.kinds.values(), ({ ledger }) => ledger.report(this.nowMs))
  }

  private get nowMs(): number {
    return this.world.clock.monotonicUs() / 1000
  }
}
