import { describe, expect, it } from 'vitest'
import {
  createRaft,
  type RaftConfig,
  type RaftMachine,
  type RaftMessage,
  type RaftOutput,
  type RaftStart,
} from '../src/index.ts'
import { bytes, voterOf, votersCodec } from '../src/model/voters-codec.ts'

const [one, two, three] = ['1', '2', '3'].map(voterOf) as [
  ReturnType<typeof voterOf>,
  ReturnType<typeof voterOf>,
  ReturnType<typeof voterOf>,
]
const group = [one, two, three]
const nothing = new Uint8Array(0)

function config(self = three, more: Partial<RaftConfig> = {}): RaftConfig {
  return {
    self,
    electionTicks: 10,
    heartbeatTicks: 2,
    brokenTicks: 2,
    maxBytesPerAppend: 1000,
    maxInflightAppends: 4,
    maxUncommittedBytes: 1000,
    maxTailBytes: 1000,
    random: () => 0,
    voters: votersCodec,
    ...more,
  }
}

/** A log of two entries: the first voter set, and a no-op entry of term 2. */
function start(more: Partial<RaftStart> = {}): RaftStart {
  return {
    hardState: { term: 2, votedFor: null },
    firstIndex: 1,
    lastIndex: 2,
    terms: [
      { index: 1, term: 1 },
      { index: 2, term: 2 },
    ],
    snapshotIndex: 0,
    snapshotTerm: 0,
    voterSet: { voters: [], addresses: [] },
    voterEntries: [
      { index: 1, term: 1, kind: 'voters', payload: votersCodec.encode({ voters: group, addresses: [] }) },
    ],
    mayVote: true,
    ...more,
  }
}

function append(fields: Partial<Extract<RaftMessage, { kind: 'append' }>>): RaftMessage {
  return { kind: 'append', term: 2, prevIndex: 2, prevTerm: 2, entries: [], commitIndex: 0, round: 1, ...fields }
}

function data(
  index: number,
  term: number,
  value = 'x',
): { index: number; term: number; kind: 'data'; payload: Uint8Array } {
  return { index, term, kind: 'data', payload: bytes(value) }
}

function persist(machine: RaftMachine, output: RaftOutput): RaftOutput {
  if (output.write !== null) machine.step({ kind: 'persisted', token: output.write.token })
  return machine.ready()
}

/** A leader of term 3 whose followers 2 and 3 have the whole log. */
function leaderOfThree(): RaftMachine {
  const machine = createRaft(config(one), start())
  machine.step({ kind: 'campaign' })
  machine.ready()
  machine.step({ kind: 'message', from: two, message: { kind: 'preVoteReply', term: 3, granted: true } })
  persist(machine, machine.ready())
  machine.step({ kind: 'message', from: two, message: { kind: 'voteReply', term: 3, granted: true } })
  persist(machine, machine.ready())
  for (const peer of [two, three]) machine.step({ kind: 'message', from: peer, message: reply(3, 1) })
  machine.ready()
  return machine
}

function reply(
  index: number,
  round: number,
  more: Partial<Extract<RaftMessage, { kind: 'appendReply' }>> = {},
): RaftMessage {
  const fields = { hintTerm: 0, refusedIndex: 0, forgetful: false, stalled: false }
  return { kind: 'appendReply', term: 3, success: true, index, round, ...fields, ...more }
}

describe('within one turn', () => {
  it('an entry that is appended and replaced is not acknowledged', () => {
    const machine = createRaft(config(), start())
    machine.step({ kind: 'message', from: one, message: append({ entries: [data(3, 2, 'old')] }) })
    machine.step({
      kind: 'message',
      from: two,
      message: append({ term: 3, entries: [{ index: 3, term: 3, kind: 'noop', payload: nothing }] }),
    })
    const { send, write } = machine.ready()
    expect(write?.append?.map(({ term }) => term)).toEqual([3])
    expect(send.map(({ to, message }) => [to.id, message.kind, message.term])).toEqual([[2, 'appendReply', 3]])
    expect(send[0]?.after).toBe(write?.token)
  })

  it('many proposals cause one write, and one append to each follower', () => {
    const machine = leaderOfThree()
    for (let at = 0; at < 10; at++) expect(machine.propose(bytes(`${at}`))).toEqual({ index: 4 + at, term: 3 })
    const { write, send } = machine.ready()
    expect(write?.append?.length).toBe(10)
    expect(send.map(({ to, message }) => [to.id, message.kind === 'append' && message.entries.length])).toEqual([
      [2, 10],
      [3, 10],
    ])
  })

  it('without inputs there is nothing to write or send', () => {
    const machine = createRaft(config(), start())
    expect(machine.ready()).toMatchObject({ write: null, send: [], read: [], role: 'follower', leader: null })
  })
})

describe('a follower', () => {
  it('ignores an append with entries that are not consecutive', () => {
    const machine = createRaft(config(), start())
    const broken = [
      [data(4, 2)],
      [data(3, 2), data(5, 2)],
      [data(3, 2), data(4, 1)],
      [data(3, 9)],
      [data(3, 2), data(3, 2)],
    ]
    for (const entries of broken) machine.step({ kind: 'message', from: one, message: append({ entries }) })
    expect(machine.ready()).toMatchObject({ write: null, send: [] })
    expect(machine.status().lastIndex).toBe(2)
  })

  it('answers a heartbeat at once with its durable index, even if its disk is slow', () => {
    const machine = createRaft(config(), start())
    machine.step({ kind: 'message', from: one, message: append({ entries: [data(3, 2)] }) })
    const first = machine.ready()
    expect(first.send[0]?.after).toBe(first.write?.token)
    machine.step({ kind: 'message', from: one, message: append({ prevIndex: 3, round: 2 }) })
    const [heartbeat] = machine.ready().send
    expect(heartbeat).toMatchObject({ after: 0, message: { success: true, index: 2, round: 2 } })
  })

  it('commits entries only when they are on its disk', () => {
    const machine = createRaft(config(), start())
    machine.step({ kind: 'message', from: one, message: append({ entries: [data(3, 2)], commitIndex: 3 }) })
    const output = machine.ready()
    expect(output.commitIndex).toBe(2)
    expect(persist(machine, output).commitIndex).toBe(3)
  })

  it('does not commit entries that may differ from those of the leader', () => {
    const machine = createRaft(config(), start({ lastIndex: 4 }))
    machine.step({ kind: 'message', from: one, message: append({ commitIndex: 4 }) })
    expect(machine.ready().commitIndex).toBe(2)
  })

  it('answers a message of an old term with the new term, and does nothing else', () => {
    const machine = createRaft(config(), start({ hardState: { term: 5, votedFor: null } }))
    machine.step({ kind: 'message', from: one, message: append({ entries: [data(3, 2)] }) })
    const { send, write, leader } = machine.ready()
    expect([write, leader]).toEqual([null, null])
    expect(send.map(({ message }) => message)).toMatchObject([{ kind: 'appendReply', term: 5, success: false }])
  })

  it('keeps the entries after a snapshot that matches its log', () => {
    const machine = createRaft(config(), start({ lastIndex: 4 }))
    machine.step({ kind: 'snapshotInstalled', index: 3, term: 2, voterSet: { voters: group, addresses: [] } })
    const output = machine.ready()
    expect(output.write).toBeNull()
    expect([output.commitIndex, machine.status().lastIndex]).toEqual([3, 4])
  })

  it('restarts its log after a snapshot that does not match it', () => {
    const machine = createRaft(config(), start({ lastIndex: 4 }))
    machine.step({ kind: 'snapshotInstalled', index: 3, term: 3, voterSet: { voters: [one, two], addresses: [] } })
    const output = machine.ready()
    expect(output.write).toMatchObject({ restartAt: 4 })
    expect(output).toMatchObject({ commitIndex: 3, role: 'learner', voters: [one, two] })
  })
})

describe('a leader', () => {
  it('does not count the answer to an old round for a new one', () => {
    const machine = leaderOfThree()
    machine.step({ kind: 'startRound' })
    const { round } = machine.status()
    machine.step({ kind: 'message', from: two, message: reply(3, round - 1) })
    expect(machine.status().confirmedRound).toBeLessThan(round)
    machine.step({ kind: 'message', from: two, message: reply(3, round) })
    expect(machine.status().confirmedRound).toBe(round)
  })

  it('ignores an acknowledgement of entries that it never had', () => {
    const machine = leaderOfThree()
    machine.step({ kind: 'message', from: two, message: reply(99, 1) })
    machine.step({ kind: 'message', from: three, message: reply(99, 1) })
    expect(machine.ready().commitIndex).toBe(3)
    expect(machine.status().peers.map(({ match }) => match)).toEqual([3, 3])
  })

  it('does not count the answers of a voter that lost durable state', () => {
    const machine = leaderOfThree()
    machine.propose(bytes('x'))
    persist(machine, machine.ready())
    machine.step({ kind: 'message', from: two, message: reply(4, 1, { forgetful: true }) })
    expect(machine.ready().commitIndex).toBe(3)
    for (let at = 0; at < 10; at++) {
      machine.step({ kind: 'tick' })
      machine.step({ kind: 'message', from: two, message: reply(4, machine.status().round, { forgetful: true }) })
    }
    expect(machine.status().role).toBe('follower')
  })

  it('reads old entries from the store, and ignores a read that completes too late', () => {
    const machine = leaderOfThree()
    const old = createRaft(config(one, { maxTailBytes: 0 }), start())
    expect(old.ready().read).toEqual([])
    machine.step({ kind: 'learner', learner: voterOf('7'), present: true })
    machine.ready()
    machine.step({
      kind: 'message',
      from: voterOf('7'),
      message: reply(0, 1, { success: false, refusedIndex: 2 }),
    })
    const [read] = machine.ready().read
    expect(read).toEqual({ request: 1, from: 1, to: 3 })
    machine.step({ kind: 'connectionBroken', peer: voterOf('7') })
    machine.step({ kind: 'entries', request: 1, entries: [data(1, 1), data(2, 2)] })
    expect(
      machine.ready().send.filter(({ message }) => message.kind === 'append' && message.entries.length > 0),
    ).toEqual([])
  })

  it('offers its snapshot if the log was trimmed while old entries were read', () => {
    const machine = leaderOfThree()
    const learner = voterOf('7')
    machine.step({ kind: 'learner', learner, present: true })
    machine.ready()
    machine.step({ kind: 'message', from: learner, message: reply(0, 1, { success: false, refusedIndex: 2 }) })
    expect(machine.ready().read).toEqual([{ request: 1, from: 1, to: 3 }])
    machine.step({ kind: 'snapshotReady', index: 3, term: 3, trimTo: 1 })
    machine.step({ kind: 'entries', request: 1, entries: [data(1, 1), data(2, 2)] })
    expect(machine.ready().send).toMatchObject([{ to: learner, message: { kind: 'snapshotOffer', index: 3 } }])
  })

  it('refuses to remove a voter if the remaining ones have no quorum', () => {
    const machine = leaderOfThree()
    for (let at = 0; at < 9; at++) {
      machine.step({ kind: 'tick' })
      machine.step({ kind: 'message', from: two, message: reply(3, machine.status().round) })
    }
    machine.step({ kind: 'tick' })
    expect(machine.status().role).toBe('leader')
    expect(machine.changeVoters({ remove: two })).toBe('quorum-would-be-lost')
    expect(machine.changeVoters({ remove: voterOf('9') })).toBe('no-change')
    expect(machine.changeVoters({ add: two })).toBe('no-change')
    expect(machine.changeVoters({ remove: three })).toEqual({ index: 4, term: 3 })
  })
})
