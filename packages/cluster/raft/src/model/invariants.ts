import type { Entry, RaftWrite } from '@millrace/base'
import { majority } from '../voters.ts'
import { sameVoter, voterKey, type RaftMessage, type VoterId } from '../index.ts'
import { entryText, type LogImage } from './disk.ts'
import type { Member } from './member.ts'
import { voterName } from './voters-codec.ts'

interface Committed {
  readonly entry: Entry
  readonly term: number
  /** The term of the leader that committed the entry. */
  readonly by: number
}

/** The last known state of a member. Everything but the key and the durable term is reset by a restart. */
interface Seen {
  readonly key: string
  durableTerm: number
  term: number
  commitIndex: number
  leading: number
  lastIndex: number
}

interface Written {
  readonly entry: Entry
  /** The term of the preceding entry. */
  readonly before: number
}

/** The multiplier for packing an index and a term into one number. It exceeds the number of terms in any run. */
const TERMS = 2 ** 20

/**
 * Checks Raft's invariants after every event. The invariants are named as in etcd's TLA+ specification. The checks are
 * incremental: each entry is checked when it is written, and again when it is committed.
 */
export class Invariants {
  readonly #leaders = new Map<number, string>()
  /**
   * For each index and term, the entry that was written there and the term of its predecessor. If all members agree on
   * both, LogMatching follows by induction.
   */
  readonly #written = new Map<number, Written>()
  readonly #committed: Committed[] = []
  /** The votes of each term: for each voter, its candidate. */
  readonly #votes = new Map<number, Map<string, VoterId>>()
  readonly #seen = new Map<Member, Seen>()
  /** The disks of all voter identities, including identities that were replaced. */
  readonly #disks = new Map<string, LogImage>()
  checks = 0

  get committedEntries(): readonly Committed[] {
    return this.#committed
  }

  /** Called before a write changes the log of a member. */
  writes(member: Member, write: RaftWrite): void {
    const seen = this.#of(member)
    const { snapshot } = member.disk
    if (write.restartAt !== undefined && snapshot !== null)
      if (member.memory.entry(snapshot.index)?.term === snapshot.term)
        this.#fail(`${name(member)} removed entries after a snapshot that matches its log`)
    if (write.truncateFrom !== undefined) {
      if (write.truncateFrom <= seen.commitIndex) this.#fail(`${name(member)} truncated committed entries`)
      if (member.output?.role === 'leader')
        this.#fail(`LeaderAppendOnly: ${name(member)} truncated its log as the leader`)
    }
    let before: number | null = null
    for (const entry of write.append ?? []) {
      before ??= member.memory.term(entry.index - 1)
      this.#checkLogMatching(entry, before)
      before = entry.term
    }
  }

  /**
   * Checks the LogMatching invariant. `before` is the preceding entry's term, or null if the log begins with this
   * entry.
   */
  #checkLogMatching(entry: Entry, before: number | null): void {
    const key = entry.index * TERMS + entry.term
    const known = this.#written.get(key)
    if (known === undefined) {
      if (before !== null) this.#written.set(key, { entry, before })
    } else if (before !== null && (known.before !== before || !sameEntry(known.entry, entry)))
      this.#fail(
        `LogMatching at ${entry.index}/${entry.term}: ${known.before}:${entryText(known.entry)} and ${before}:${entryText(entry)}`,
      )
  }

  /** Checks that the state on which a message depends is on disk when the message is sent. */
  sent(member: Member, to: VoterId, message: RaftMessage): void {
    const { disk } = member
    // Pre-votes and their replies carry a hypothetical term, which need not be on disk.
    const promise = message.kind === 'preVote' || message.kind === 'preVoteReply'
    const term = disk.hardState?.term ?? 0
    if (!promise && message.term > term)
      this.#fail(`${name(member)} sent a message of term ${message.term}, but term ${term} is on its disk`)
    if (message.kind === 'vote') this.#vote(member.voter, message.term, member.voter)
    if (message.kind === 'voteReply' && message.granted) this.#vote(member.voter, message.term, to)
    if (message.kind === 'appendReply' && message.success)
      if (message.index > Math.max(disk.lastIndex, disk.snapshot?.index ?? 0))
        this.#fail(`${name(member)} acknowledged entry ${message.index}, but its disk ends at ${disk.lastIndex}`)
  }

  stepped(member: Member, all: readonly Member[]): void {
    const view = member.machine?.view
    if (view === undefined) return
    this.checks++
    const seen = this.#of(member)
    if (view.term < seen.term) this.#fail(`the term of ${name(member)} decreased`)
    if (view.commitIndex < seen.commitIndex) this.#fail(`the commit index of ${name(member)} decreased`)
    if (view.commitIndex > view.durableIndex)
      this.#fail(`CommittedIsDurable: ${name(member)} committed an entry that is not on its disk`)
    if (view.durableIndex > Math.max(member.disk.lastIndex, view.snapshotIndex))
      this.#fail(`the durable index of ${name(member)} is higher than the end of its disk`)
    if (view.lastIndex !== member.memory.lastIndex)
      this.#fail(`the log of ${name(member)} and its store end at different entries`)
    if (view.snapshotIndex > view.commitIndex) this.#fail(`${name(member)} has a snapshot after its commit index`)
    if (view.role === 'leader' && member.wants !== null)
      this.#fail(`${name(member)} is the leader and requests a snapshot`)
    if (view.firstIndex - 1 > view.snapshotIndex) this.#fail(`${name(member)} lacks entries above its snapshot`)
    const onDisk = member.disk.hardState?.term ?? 0
    if (onDisk < seen.durableTerm) this.#fail(`${name(member)} lost term ${seen.durableTerm} from its disk`)
    seen.durableTerm = onDisk
    if (view.role === 'leader') this.#checkLeader(member, view.term, seen)
    else seen.leading = 0
    if (view.commitIndex > seen.commitIndex) this.#checkCommits(member, seen, view.commitIndex, all)
    seen.term = view.term
    seen.commitIndex = view.commitIndex
    seen.lastIndex = view.lastIndex
    this.#moreUpToDate(member, all)
  }

  /** Resets a restarted member's tracked state, because its commit index starts again from the snapshot. */
  restarted(member: Member): void {
    const seen = this.#of(member)
    seen.term = seen.commitIndex = seen.leading = seen.lastIndex = 0
  }

  /** Records that a member lost its disk, so its term may start from 0 again. */
  forgot(member: Member): void {
    this.#of(member).durableTerm = 0
  }

  #checkLeader(member: Member, term: number, seen: Seen): void {
    const { memory } = member
    if (seen.leading === term) {
      if (memory.lastIndex < seen.lastIndex)
        this.#fail(`LeaderAppendOnly: the log of leader ${name(member)} became shorter`)
    } else {
      const known = this.#leaders.get(term) ?? seen.key
      if (known !== seen.key)
        this.#fail(`ElectionSafety: ${known} and ${name(member)} are both leaders of term ${term}`)
      this.#leaders.set(term, known)
      this.#checkLeaderCompleteness(member, term)
    }
    seen.leading = term
    let changes = 0
    for (let index = this.#committed.length + 1; index <= memory.lastIndex; index++)
      if (memory.entry(index)?.kind === 'voters') changes++
    if (changes > 1) this.#fail(`${name(member)} has two uncommitted changes of voters`)
  }

  /**
   * Checks that a new leader has every entry that was committed in an earlier term. Entries committed in later terms
   * are skipped. A leader elected by delayed votes may lack them, which is harmless because it cannot commit anything.
   */
  #checkLeaderCompleteness(member: Member, term: number): void {
    for (let index = this.#committed.length; index > (member.memory.snapshot?.index ?? 0); index--) {
      const committed = this.#committed[index - 1] as Committed
      if (committed.by >= term) continue
      if (member.memory.term(index) !== committed.term)
        this.#fail(`LeaderCompleteness: leader ${name(member)} lacks committed entry ${index}`)
    }
  }

  #checkCommits(member: Member, seen: Seen, commitIndex: number, all: readonly Member[]): void {
    const from = Math.max(seen.commitIndex, member.memory.firstIndex - 1, member.memory.snapshot?.index ?? 0)
    for (let index = from + 1; index <= commitIndex; index++) {
      const entry = member.memory.entry(index)
      if (entry === null) return this.#fail(`${name(member)} committed entry ${index} and does not have it`)
      const known = this.#committed[index - 1]
      if (known === undefined) this.#firstCommit(member, entry, all)
      else if (known.term !== entry.term || !sameEntry(known.entry, entry))
        this.#fail(
          `StateMachineSafety at ${index}: ${entryText(known.entry)} of ${known.term} and ${entryText(entry)} of ${entry.term} (${name(member)})`,
        )
    }
  }

  #firstCommit(member: Member, entry: Entry, all: readonly Member[]): void {
    if (entry.index !== this.#committed.length + 1) this.#fail(`entry ${entry.index} was committed out of order`)
    const voters = member.output?.voters ?? []
    const holds = (voter: VoterId): boolean => {
      const disk = this.#diskOf(voter, all)
      return disk !== undefined && (disk.term(entry.index) === entry.term || (disk.snapshot?.index ?? 0) >= entry.index)
    }
    let holding = 0
    for (const voter of voters) if (holds(voter)) holding++
    if (holding < majority(voters.length))
      this.#fail(
        `QuorumLog: entry ${entry.index} is committed and durable on ${voters.filter(holds).map(voterName).join(' ')} only`,
      )
    // The leaders of this and later terms must have the entry. A leader of an older term may lack it.
    const by = member.output?.term ?? 0
    this.#committed.push({ entry, term: entry.term, by })
    for (const other of all) {
      if (other.output?.role !== 'leader' || other.output.term < by) continue
      if (other.memory.term(entry.index) !== entry.term)
        this.#fail(`LeaderCompleteness: leader ${name(other)} lacks committed entry ${entry.index}`)
    }
  }

  /**
   * Checks that every node that could currently win an election has all committed entries. A node could win if its log
   * is at least as up to date as the logs of a majority.
   *
   * Comparing nodes in pairs would be too strict: A's log can be more up to date than B's, yet lack entries that B
   * knows are committed. This is because B can learn that old entries are committed before it receives the newer entry
   * that committed them.
   */
  #moreUpToDate(member: Member, all: readonly Member[]): void {
    const { snapshot } = member.memory
    const index = this.#committed.length
    if (index <= (snapshot?.index ?? 0) || member.memory.term(index) === this.#committed[index - 1]?.term) return
    if (!member.electable) return
    const { lastTerm, lastIndex } = member.memory
    const voters = member.output?.voters ?? []
    const electors = all.filter(({ voter, memory }) => {
      const better = memory.lastTerm > lastTerm || (memory.lastTerm === lastTerm && memory.lastIndex > lastIndex)
      return !better && voters.some((other) => sameVoter(other, voter))
    })
    if (electors.length >= majority(voters.length))
      this.#fail(
        `MoreUpToDateCorrect: ${electors.map(name).join(' ')} would elect ${name(member)} without entry ${index}`,
      )
  }

  #vote(voter: VoterId, term: number, candidate: VoterId): void {
    const votes = this.#votes.get(term) ?? new Map<string, VoterId>()
    this.#votes.set(term, votes)
    const key = voterKey(voter)
    const known = votes.get(key) ?? candidate
    if (!sameVoter(known, candidate))
      this.#fail(`${key} votes for ${voterName(known)} and ${voterName(candidate)} in term ${term}`)
    votes.set(key, known)
  }

  #of(member: Member): Seen {
    const known = this.#seen.get(member)
    if (known !== undefined) return known
    const key = voterKey(member.voter)
    const seen = { key, durableTerm: 0, term: 0, commitIndex: 0, leading: 0, lastIndex: 0 }
    this.#seen.set(member, seen)
    this.#disks.set(key, member.disk)
    return seen
  }

  #diskOf(voter: VoterId, all: readonly Member[]): LogImage | undefined {
    for (const member of all) if (sameVoter(member.voter, voter)) return member.disk
    return this.#disks.get(voterKey(voter))
  }

  #fail(what: string): never {
    throw new Error(`invariant: ${what}`)
  }
}

function name(member: Member): string {
  return voterName(member.voter)
}

/** Compares two entries. Messages pass entries by reference, so the identity check usually suffices. */
function sameEntry(a: Entry, b: Entry): boolean {
  return a === b || (a.kind === b.kind && entryText(a) === entryText(b))
}
