import type { Operation } from '@millrace/history-checker'
import type { InvariantCounts } from '../../invariants/partition-check-deps.ts'

/**
 * Rare code paths of the product, and the log messages that show that one was taken. A test checks that these messages
 * exist.
 */
export const LOG_MESSAGES: Readonly<Record<string, RegExp>> = {
  'log opened after a crash': /^log directory opened .*after a crash/,
  'journal replayed': /^journal replayed/,
  'small appends replayed after large ones': /^journal replayed .*mixedLogs=[1-9]/,
  'incomplete end of a log removed': /^torn tail truncated/,
  'log quarantined': /^log quarantined/,
  'log restarted at the log start of its leader': /^log (reset to|starts at) /,
  'diverged log truncated': /^log truncated to /,
  'old segments deleted': /^\d+ old \w+ deleted by /,
  'log compacted': /^log compacted/,
  'directory failed': /^log directory \S+ is offline/,
  'writes refused by a full disk': /: new records are rejected/,
  'metadata log waited for a full disk':
    /^the disk of the metadata log .{0,3}full|^cannot open the metadata log because its disk is full/,
  'checkpoint damaged': /^checkpoint is damaged/,
  'node joined as a new voter': /^the metadata log lost data/,
  'learner became a voter': /^changing the voters .*add=/,
  'controller changed': /^this node is the active controller/,
  'broker fenced': /^a broker was fenced/,
  'decision divided': /^a long decision is written in parts/,
  'unfinished decision settled': /^the unfinished decision of the previous controller was settled/,
  'read found damage': /^(catch-up read failed|log not readable)/,
  'quarantined replica started again': /^quarantined replica restarts/,
  'empty replica reported': /^replica quarantined: .*blank=true/,
  'node noticed that it was paused': /^this node was paused/,
  'leaderships handed over at a stop': /^leaderships handed over/,
  'preferred leaders elected': /^preferred leaders were elected again/,
  'metadata snapshot written over several turns': /^metadata snapshot written .*parts=([3-9]|\d\d)/,
  'metadata snapshot loaded over several turns': /^metadata snapshot loaded .*steps=([2-9]|\d\d)/,
  'replicas updated over several turns': /^a change of many replicas is applied/,
  'partition moved by the balancer': /^the balancer reassigned a partition/,
  'damaged snapshot moved aside': /^a metadata snapshot is damaged/,
}

/** Counts how often a run took each rare code path. A path that no run takes is not tested. */
export class RarePaths {
  private readonly lines = new Map<string, number>()

  /** Counts the rare paths that a line of a node's log reveals. */
  line(text: string): void {
    for (const [path, pattern] of Object.entries(LOG_MESSAGES)) if (pattern.test(text)) this.count(path)
  }

  /** All paths with their counts, including those that were not taken. */
  summarize(counts: InvariantCounts, history: readonly Operation[]): Readonly<Record<string, number>> {
    const totals: Record<string, number> = {}
    for (const path of Object.keys(LOG_MESSAGES)) totals[path] = this.lines.get(path) ?? 0
    return {
      ...totals,
      'election out of the ELR': counts.elrElections,
      'unclean election': counts.uncleanElections,
      'partition without a leader': counts.leaderless,
      'fewer in-sync replicas than the minimum': counts.belowMinimum,
      'leaders computed by rule 1': counts.ruledEntries,
      'controller changed between two parts': counts.interruptedDecisions,
      'replica quarantined': counts.quarantines,
      'metadata log continued from a snapshot': counts.raftSnapshots,
      'metadata snapshot fetched from another controller': counts.raftTransfers,
      'records deleted by request': countDone(history, 'delete-records'),
      'retention limited': countDone(history, 'retention'),
      'leader election requested': countDone(history, 'elect-leaders'),
      'reassignment requested': countDone(history, 'reassign'),
      'reassignment cancelled': countDone(history, 'cancel-reassignment'),
      'idempotent batch repeated': countRetried(history),
      'producer started new sequence numbers': countRenumbered(history),
      'partitions added': countDone(history, 'create-partitions'),
    }
  }

  private count(path: string): void {
    this.lines.set(path, (this.lines.get(path) ?? 0) + 1)
  }
}

function countDone(history: readonly Operation[], what: string): number {
  return history.filter(({ kind, asked, outcome }) => kind === 'admin' && asked === what && outcome === 'ok').length
}

/** The number of acknowledged batches that were sent more than once. */
function countRetried(history: readonly Operation[]): number {
  return history.filter(({ numbered, outcome, connection }) => numbered && outcome === 'ok' && connection === -1).length
}

function countRenumbered(history: readonly Operation[]): number {
  return history.filter(({ kind, numbered }) => kind === 'send' && numbered?.sequence === 0 && numbered.epoch > 0)
    .length
}
