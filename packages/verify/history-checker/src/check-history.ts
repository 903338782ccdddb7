import type { Violation } from './violation.ts'
import { logName, type Operation } from './operation.ts'
import { checkEnd, checkLogStart } from './check-end.ts'
import { checkCycles } from './check-cycles.ts'
import { checkGroups } from './check-groups.ts'
import { checkLookups } from './check-lookups.ts'
import { checkSequences, checkProducerIds } from './check-producers.ts'
import { checkReads } from './check-reads.ts'
import { checkSkips } from './check-skips.ts'
import { checkWrites } from './check-writes.ts'
import { Findings } from './findings.ts'
import { HistoryIndex } from './history-index.ts'

/**
 * Checks a history for contradictory responses, in linear time apart from sorting. Records may be missing only if a
 * request in the history allowed their deletion. If the history ends with a full read (polls marked `final`), any
 * record missing from that read counts as lost, except in the `unread` partitions, which that read did not finish.
 */
export function checkHistory(history: readonly Operation[], unread: ReadonlySet<string> = new Set()): Violation[] {
  const index = new HistoryIndex(history)
  const findings = new Findings()
  checkProducerIds(index, findings)
  checkGroups(index, history, findings)
  checkCycles(index, findings)
  for (const partition of index.partitions) {
    partition.isUnread = unread.has(logName(partition))
    checkReads(index, partition, findings)
    checkSkips(index, partition, findings)
    checkWrites(partition, findings)
    checkSequences(index, partition, findings)
    checkLookups(index, partition, findings)
    checkLogStart(partition, findings)
    if (index.complete && !partition.isUnread) checkEnd(index, partition, findings)
  }
  return findings.violations
}
