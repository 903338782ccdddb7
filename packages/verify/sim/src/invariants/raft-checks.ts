import { type Entry, getOrInsert, type RaftStoreState, type RaftWrite } from '@millrace/base'
import type { RaftView } from '@millrace/raft'
import { crc32c } from '@millrace/records'
import type { Hello } from '@millrace/rpc'
import { assertInvariant } from './assert-invariant.ts'
import { RaftPromises } from './raft-promises.ts'
import { type HeldEntry, isVoterOf, keyOfVoter, RaftStoreMirror } from './raft-store-mirror.ts'
import { RaftWatch } from './raft-watch.ts'
import type { RaftStoreTap } from './taps.ts'

/** What the checks of the quorum need from the other checks. */
export interface RaftChecksHost {
  /** Called once per entry, in log order, as soon as any member learns that the entry is committed. */
  entryCommitted(index: number, kind: Entry['kind'], payload: Uint8Array): void
  /** Whether a node's disk has lost data since the last call, in which case the node must rejoin as a new voter. */
  mayForget(node: number): boolean
}

/** The first entry that any member wrote with a given index and term. */
interface Written {
  readonly term: number
  /** The term of the preceding entry, or -1 if it is unknown. */
  readonly before: number
  readonly checksum: number
  /** Whether any store has made the entry durable. */
  answered: boolean
  /** The entry's content, kept only until it is committed. */
  entry: Entry | null
  /** The stores that hold the entry, by node. Tracked only for the first entry, which bootstraps the cluster. */
  readonly holders: Map<number, RaftStoreMirror>
}

interface Committed {
  readonly term: number
  readonly checksum: number
  /** The term in which the entry was first committed. */
  readonly by: number
}

/**
 * Checks Raft's invariants, named as in etcd's TLA+ specification where possible. The checks are incremental: entries
 * are checked when they are written or committed, and votes and acknowledgements when they are sent.
 */
export class RaftChecks {
  readonly counts = { entries: 0, commits: 0, elections: 0, snapshots: 0, transfers: 0 }
  /** The committed log. Entry 1 is at array index 0. */
  readonly committed: Committed[] = []
  private readonly written = new Map<number, Written[]>()
  private readonly leaders = new Map<number, string>()
  readonly promises = new RaftPromises()
  private readonly terms = new Map<string, number>()
  /** The last store of every voter, by id and directory id. */
  private readonly stores = new Map<string, RaftStoreMirror>()
  private readonly watches = new Map<number, RaftWatch>()
  /** The last voter key of each node. */
  private readonly keys = new Map<number, string>()
  private readonly host: RaftChecksHost

  constructor(host: RaftChecksHost) {
    this.host = host
  }

  /** Begins watching a node's new process. */
  started(node: number): RaftWatch {
    const watch = new RaftWatch(node)
    this.watches.set(node, watch)
    return watch
  }

  ended(node: number): void {
    const watch = this.watches.get(node)
    if (watch?.view) this.terms.set(watch.key, watch.store.hardState?.term ?? 0)
    this.watches.delete(node)
  }

  /**
   * Forgets a node's terms and votes after its disk is restored from a backup. This applies to every voter identity
   * that the node has had: a wipe gives a node a new identity, but an older backup brings a former identity back.
   */
  restored(node: number): void {
    for (const key of this.terms.keys()) if (isVoterOf(node, key)) this.terms.delete(key)
    this.promises.forget(node)
  }

  /** Receives all reads and writes of the Raft stores of a process. */
  storeTap(watch: RaftWatch): RaftStoreTap {
    const store = new RaftStoreMirror()
    return {
      opened: () => void (watch.store = store),
      loaded: (state: RaftStoreState) => store.loaded(state.hardState, state.firstIndex, state.lastIndex),
      read: (entries) => this.found(watch, store, entries),
      writing: (change) => this.writing(watch, store, change),
      written: (change) => {
        store.answered(change)
        for (const { index, term } of change.append ?? []) {
          const known = this.written.get(index)?.find((other) => other.term === term)
          if (known !== undefined) known.answered = true
        }
      },
    }
  }

  // Writes.

  private found(watch: RaftWatch, store: RaftStoreMirror, entries: readonly Entry[]): void {
    for (const entry of entries) if (store.entry(entry.index) === null) this.hold(watch, store, entry)
  }

  private writing(watch: RaftWatch, store: RaftStoreMirror, change: RaftWrite): void {
    const { view, name } = watch
    const { truncateFrom, restartAt, append } = change
    const leads = view !== null && view.role === 'leader'
    if (restartAt !== undefined && view !== null) this.counts.transfers++
    if (truncateFrom !== undefined) {
      assertInvariant(
        truncateFrom > watch.commitIndex,
        'NoTruncationBelowCommit',
        () =>
          `${name} truncates its log from entry ${truncateFrom}, but the entries up to ${watch.commitIndex} are committed`,
      )
      assertInvariant(
        !leads,
        'LeaderAppendOnly',
        () => `${name} truncates its log from entry ${truncateFrom} while it leads`,
      )
    }
    assertInvariant(
      restartAt === undefined || !leads,
      'LeaderLoadsNoSnapshot',
      () => `${name} replaces its log by a snapshot at ${restartAt} while it leads`,
    )
    store.cut(change)
    for (const entry of append ?? []) {
      assertInvariant(
        entry.index === store.lastIndex + 1,
        'LogHasNoGap',
        () => `${name} writes entry ${entry.index}, but its log ends at entry ${store.lastIndex}`,
      )
      store.lastIndex = entry.index
      this.hold(watch, store, entry)
      if (entry.kind === 'voters' && leads) this.checkSingleVoterChange(watch, store, entry.index)
    }
  }

  private hold(watch: RaftWatch, store: RaftStoreMirror, entry: Entry): void {
    const { index, term, kind } = entry
    const checksum = entryChecksum(entry)
    store.hold(index, { term, kind, checksum })
    const before = index === 1 ? 0 : (store.term(index - 1) ?? -1)
    const all = getOrInsert(this.written, index, () => [])
    const known = all.find((other) => other.term === term)
    const kept = index > this.committed.length ? entry : null
    const holders = new Map(index === 1 ? [[watch.node, store]] : [])
    const written = { term, before, checksum, answered: false, entry: kept, holders }
    if (known === undefined) {
      this.counts.entries++
      all.push(written)
      return
    }
    if (index === 1 && known.checksum !== checksum && this.isVoid(known, watch))
      return void all.splice(all.indexOf(known), 1, written)
    if (index === 1) known.holders.set(watch.node, store)
    const agree = known.checksum === checksum && (before === -1 || known.before === -1 || known.before === before)
    assertInvariant(
      agree,
      'LogMatching',
      () =>
        `${watch.name} has entry ${index} of term ${term} with checksum ${checksum.toString(16)} after an entry of term ${before}, but another member has it with checksum ${known.checksum.toString(16)} after an entry of term ${known.before}`,
    )
  }

  /**
   * Whether the bootstrap entry may be overwritten in the same term. This is allowed if the entry was never durable, or
   * if every copy was lost before it was committed.
   */
  private isVoid(formation: Written, writer: RaftWatch): boolean {
    if (!formation.answered) return true
    if (this.committed.length > 0) return false
    return [...formation.holders].every(([node, store]) => {
      const now = this.watches.get(node)?.store
      return now !== undefined && now !== store && (node === writer.node || now.lastIndex === 0)
    })
  }

  private checkSingleVoterChange(watch: RaftWatch, store: RaftStoreMirror, index: number): void {
    const committed = Math.max(watch.commitIndex, watch.view?.commitIndex ?? 0)
    for (let at = committed + 1; at < index; at++)
      assertInvariant(
        store.entry(at)?.kind !== 'voters',
        'OneVoterChange',
        () =>
          `${watch.name} has two uncommitted changes of the voters, at ${at} and ${index}, while the commit index is ${committed}`,
      )
  }

  sent(watch: RaftWatch, from: Hello, to: Hello | null, frame: Uint8Array): void {
    this.promises.sent(watch, from, to, frame)
  }

  // The state after an event.

  ran(watch: RaftWatch, view: RaftView): void {
    if (watch.view === null) this.begins(watch, view)
    const { term, commitIndex, lastIndex } = view
    if (term !== watch.term) {
      assertInvariant(
        term > watch.term,
        'TermMonotonic',
        () => `the term of ${watch.name} went back from ${watch.term} to ${term}`,
      )
      watch.term = term
    }
    assertInvariant(
      view.durableIndex <= Math.max(watch.store.durableLast, view.snapshotIndex),
      'DurableIsOnDisk',
      () =>
        `${watch.name} considers the entries up to ${view.durableIndex} durable, but its store has written only those up to ${watch.store.durableLast}`,
    )
    assertInvariant(
      view.snapshotIndex <= commitIndex && view.firstIndex - 1 <= view.snapshotIndex,
      'SnapshotCovers',
      () =>
        `${watch.name} has a snapshot at entry ${view.snapshotIndex}, which is above its commit index ${commitIndex} or leaves a gap before its first log entry ${view.firstIndex}`,
    )
    const leads = view.role === 'leader' ? term : -1
    if (leads !== -1) {
      if (watch.leads !== leads) this.leads(watch, term)
      else
        assertInvariant(
          lastIndex >= watch.lastIndex,
          'LeaderAppendOnly',
          () => `the log of leader ${watch.name} was truncated from ${watch.lastIndex} to ${lastIndex}`,
        )
    }
    watch.leads = leads
    watch.lastIndex = lastIndex
    if (commitIndex !== watch.commitIndex) this.commits(watch, view)
  }

  private begins(watch: RaftWatch, view: RaftView): void {
    watch.view = view
    watch.key = keyOfVoter(view.self)
    watch.commitIndex = view.snapshotIndex
    this.checkIdentityKept(watch)
    this.stores.set(watch.key, watch.store)
    const term = this.terms.get(watch.key) ?? 0
    assertInvariant(
      view.term >= term,
      'TermMonotonic',
      () => `${watch.key} restarts with term ${view.term}, but it had term ${term}`,
    )
    this.checkSnapshotCommitted(watch, view)
  }

  /**
   * Checks that a node changes its voter identity only after losing data. If a majority of the voters changed identity
   * needlessly, the cluster would lose its quorum.
   */
  private checkIdentityKept({ node, key, name }: RaftWatch): void {
    const before = this.keys.get(node) ?? key
    this.keys.set(node, key)
    const excused = this.host.mayForget(node)
    assertInvariant(
      before === key || excused,
      'VoterIsKept',
      () => `${name} was voter ${before} and restarts as ${key}, although its disk has lost nothing`,
    )
  }

  private leads(watch: RaftWatch, term: number): void {
    this.counts.elections++
    const known = this.leaders.get(term) ?? watch.key
    assertInvariant(
      known === watch.key,
      'ElectionSafety',
      () => `term ${term} has two leaders, ${known} and ${watch.key}`,
    )
    this.leaders.set(term, known)
    const { store } = watch
    for (let index = store.firstIndex; index <= this.committed.length; index++) {
      const { by, term: wrote, checksum } = this.committed[index - 1] as Committed
      // A leader only needs the entries that were committed before its term. A delayed vote can elect a leader for an
      // outdated term, and that leader may lack newer entries. This is harmless, because such a leader cannot commit
      // anything.
      if (by >= term) continue
      const held = store.entry(index)
      assertInvariant(
        held !== null && held.term === wrote && held.checksum === checksum,
        'LeaderCompleteness',
        () => `${watch.name} leads in term ${term}, but lacks the committed entry ${index} of term ${wrote}`,
      )
    }
  }

  private commits(watch: RaftWatch, view: RaftView): void {
    const { commitIndex, snapshotIndex } = view
    const { name } = watch
    assertInvariant(
      commitIndex > watch.commitIndex,
      'CommitMonotonic',
      () => `the commit index of ${name} went back from ${watch.commitIndex} to ${commitIndex}`,
    )
    assertInvariant(
      commitIndex <= view.durableIndex,
      'CommittedIsDurable',
      () => `${name} commits the entries up to ${commitIndex}, but only those up to ${view.durableIndex} are durable`,
    )
    const from = Math.max(watch.commitIndex, snapshotIndex)
    if (snapshotIndex > watch.commitIndex) {
      this.counts.snapshots++
      this.checkSnapshotCommitted(watch, view)
    }
    const before = this.committed.length
    for (let index = from + 1; index <= commitIndex; index++) this.commit(watch, view, index)
    watch.commitIndex = commitIndex
    if (this.committed.length > before && view.role === 'leader') this.checkCommitsOwnTerm(watch, view)
  }

  /**
   * Checks that a leader commits entries of earlier terms only together with an entry of its own term (section 5.4.2 of
   * the Raft paper).
   */
  private checkCommitsOwnTerm({ store, name }: RaftWatch, { term, commitIndex, voters }: RaftView): void {
    if (store.term(commitIndex) === term) return
    // Look at what a majority has stored, because the leader's own disk may lag behind.
    const ends = voters.map((voter) => this.stores.get(keyOfVoter(voter))?.durableLast ?? 0).sort((a, b) => b - a)
    const reached = Math.min(ends[Math.floor(voters.length / 2)] ?? 0, store.lastIndex)
    assertInvariant(
      store.term(reached) === term,
      'CommitOfOwnTerm',
      () => `${name} leads term ${term}, but commits entry ${commitIndex} of term ${store.term(commitIndex)} alone`,
    )
  }

  private commit(watch: RaftWatch, view: RaftView, index: number): void {
    const held = watch.store.entry(index)
    assertInvariant(
      held !== null,
      'CommittedIsHeld',
      () => `${watch.name} commits entry ${index}, which it does not have`,
    )
    const known = this.committed[index - 1]
    if (known === undefined) return this.firstCommit(watch, view, index)
    assertInvariant(
      known.term === held.term && known.checksum === held.checksum,
      'StateMachineSafety',
      () =>
        `${watch.name} commits entry ${index} of term ${held.term}, but the one of term ${known.term} was committed`,
    )
  }

  private firstCommit(watch: RaftWatch, view: RaftView, index: number): void {
    const { term, checksum } = watch.store.entry(index) as HeldEntry
    assertInvariant(
      index === this.committed.length + 1,
      'StateMachineSafety',
      () => `${watch.name} commits entry ${index}, but the last committed entry is ${this.committed.length}`,
    )
    this.checkQuorumHas(watch, view, index, term)
    this.counts.commits++
    this.committed.push({ term, checksum, by: view.term })
    for (const other of this.watches.values()) {
      if (other.leads <= view.term || other === watch) continue
      assertInvariant(
        other.store.term(index) === term || other.store.firstIndex > index,
        'LeaderCompleteness',
        () =>
          `${other.name} leads in term ${other.leads}, but lacks entry ${index}, which was committed in term ${view.term}`,
      )
    }
    const written = this.written.get(index) ?? []
    const { entry } = written.find((version) => version.term === term) as Written
    for (const version of written) version.entry = null
    const { kind, payload } = entry as Entry
    this.host.entryCommitted(index, kind, payload)
  }

  private checkQuorumHas(watch: RaftWatch, view: RaftView, index: number, term: number): void {
    let holding = 0
    for (const voter of view.voters) {
      const store = this.stores.get(keyOfVoter(voter))
      if (store === undefined || store.durableLast < index) continue
      if (store.firstIndex > index || store.term(index) === term) holding++
    }
    assertInvariant(
      holding * 2 > view.voters.length,
      'QuorumLog',
      () => `${watch.name} commits entry ${index}, but only ${holding} of ${view.voters.length} voters have it on disk`,
    )
  }

  private checkSnapshotCommitted(watch: RaftWatch, { snapshotIndex, snapshotTerm }: RaftView): void {
    if (snapshotIndex === 0) return
    assertInvariant(
      this.committed[snapshotIndex - 1]?.term === snapshotTerm,
      'SnapshotIsCommitted',
      () => `${watch.name} has a snapshot at entry ${snapshotIndex} of term ${snapshotTerm}, which was never committed`,
    )
  }
}

const KINDS: Readonly<Record<Entry['kind'], number>> = { data: 1, noop: 2, voters: 3 }

function entryChecksum({ kind, payload }: Entry): number {
  return (crc32c(payload) ^ KINDS[kind]) >>> 0
}
