import { voterName, type Group, type Member } from '@millrace/raft/model'

interface Round {
  readonly leader: Member
  readonly term: number
  readonly round: number
  readonly commitIndex: number
  /** The highest commit index of any member when the round started. */
  readonly committed: number
}

/**
 * Checks read-index safety: a leader that confirms a round must have everything that any member had committed when the
 * round began.
 */
export class ReadIndexChecks {
  confirmed = 0
  private readonly group: Group
  private open: Round[] = []

  constructor(group: Group) {
    this.group = group
  }

  begin(leader: Member): void {
    if (leader.machine === null || leader.output?.role !== 'leader') return
    const { commitIndex, term } = leader.machine.view
    if (leader.memory.term(commitIndex) !== term) return // Read-index needs a committed entry of the leader's own term.
    leader.step({ kind: 'startRound' })
    const { round } = leader.machine.status()
    const committed = this.group.invariants.committedEntries.length
    this.open.push({ leader, term, round, commitIndex, committed })
  }

  check(): void {
    if (this.open.length === 0) return
    this.open = this.open.filter((read) => {
      const status = read.leader.machine?.status()
      if (status?.role !== 'leader' || status.term !== read.term) return false
      if (status.confirmedRound < read.round) return true
      this.confirmed++
      if (read.commitIndex < read.committed)
        throw new Error(
          `invariant: leader ${voterName(read.leader.voter)} confirmed a read round, but lacked entry ${read.committed}, which was committed before the round began`,
        )
      return false
    })
  }
}
