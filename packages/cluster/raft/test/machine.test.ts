import { describe, expect, it } from 'vitest'
import {
  createRaft,
  type RaftConfig,
  type RaftInput,
  type RaftMachine,
  type RaftMessage,
  type RaftOutput,
  type RaftStart,
  type VoterId,
} from '../src/index.ts'
import { bytes, parseVoter, votersCodec } from '../src/model/voters-codec.ts'

const [one, two, three] = ['1', '2', '3'].map(parseVoter) as [
  ReturnType<typeof parseVoter>,
  ReturnType<typeof parseVoter>,
  ReturnType<typeof parseVoter>,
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
    machine.step({ kind: 'learner', learner: parseVoter('7'), present: true })
    machine.ready()
    machine.step({
      kind: 'message',
      from: parseVoter('7'),
      message: reply(0, 1, { success: false, refusedIndex: 2 }),
    })
    const [read] = machine.ready().read
    expect(read).toEqual({ request: 1, from: 1, to: 3 })
    machine.step({ kind: 'connectionBroken', peer: parseVoter('7') })
    machine.step({ kind: 'entries', request: 1, entries: [data(1, 1), data(2, 2)] })
    expect(
      machine.ready().send.filter(({ message }) => message.kind === 'append' && message.entries.length > 0),
    ).toEqual([])
  })

  it('offers its snapshot if the log was trimmed while old entries were read', () => {
    const machine = leaderOfThree()
    const learner = parseVoter('7')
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
    expect(machine.changeVoters({ remove: parseVoter('9') })).toBe('no-change')
    expect(machine.changeVoters({ add: two })).toBe('no-change')
    expect(machine.changeVoters({ remove: three })).toEqual({ index: 4, term: 3 })
  })
})

/** Delivers one message, and returns the output before its write is on disk. */
function receive(machine: RaftMachine, from: VoterId, message: RaftMessage): RaftOutput {
  machine.step({ kind: 'message', from, message })
  return machine.ready()
}

function messages({ send }: RaftOutput): RaftMessage[] {
  return send.map(({ message }) => message)
}

function vote(fields: Partial<Extract<RaftMessage, { kind: 'vote' }>> = {}): RaftMessage {
  return { kind: 'vote', term: 3, lastIndex: 2, lastTerm: 2, transfer: false, ...fields }
}

function offer(index: number, snapshotTerm: number, term = 2): RaftMessage {
  return { kind: 'snapshotOffer', term, index, snapshotTerm, round: 1 }
}

/** Creates voter 3 as a follower of leader 1, with two committed entries. */
function follower(): RaftMachine {
  const machine = createRaft(config(), start())
  receive(machine, one, append({ commitIndex: 2 }))
  return machine
}

/** The number of ticks until `isDone`; Infinity if 500 are not enough. */
function ticksUntil(machine: RaftMachine, isDone: () => boolean): number {
  for (let ticks = 1; ticks <= 500; ticks++) {
    machine.step({ kind: 'tick' })
    if (isDone()) return ticks
  }
  return Infinity
}

function ticksUntilPreVote(machine: RaftMachine): number {
  return ticksUntil(machine, () => machine.view.role === 'precandidate')
}

describe('a voter', () => {
  it.each([
    ['an equal log', 2, 2, true],
    ['a shorter log with a later last term', 1, 3, true],
    ['a shorter log', 1, 2, false],
    ['a longer log with an earlier last term', 9, 1, false],
  ])('compares its log with %s before it votes', (_, lastIndex, lastTerm, granted) => {
    const log = { term: 4, lastIndex, lastTerm }
    for (const request of [vote(log), { kind: 'preVote', ...log } as const])
      expect(messages(receive(createRaft(config(), start()), one, request))).toMatchObject([{ granted }])
  })

  it('votes for one candidate in a term, also after a restart', () => {
    const { write, send } = receive(createRaft(config(), start()), one, vote())
    expect(send).toMatchObject([{ message: { granted: true }, after: write?.token }])
    const restarted = createRaft(config(), start({ hardState: write?.hardState ?? null }))
    for (const other of [two, parseVoter('1b')])
      expect(messages(receive(restarted, other, vote()))).toMatchObject([{ granted: false }])
    expect(receive(restarted, one, vote())).toMatchObject({ write: null, send: [{ message: { granted: true } }] })
  })

  it('refuses its vote in a past term, and in a term that has a leader', () => {
    for (const term of [1, 2])
      expect(messages(receive(follower(), two, vote({ term })))).toEqual([
        { kind: 'voteReply', term: 2, granted: false },
      ])
  })

  it('ignores a candidate while it hears from its leader, except in a transfer', () => {
    expect(receive(follower(), two, vote())).toMatchObject({ term: 2, send: [] })
    expect(messages(receive(follower(), two, vote({ transfer: true })))).toMatchObject([{ granted: true }])
  })

  it('keeps its vote when it loses an election', () => {
    const machine = follower()
    persist(machine, receive(machine, one, { kind: 'timeoutNow', term: 2 }))
    for (const peer of [one, two]) receive(machine, peer, { kind: 'voteReply', term: 3, granted: false })
    expect(machine.status()).toMatchObject({ role: 'follower', votedFor: three })
  })

  it('stays free to vote after it has refused a candidate', () => {
    const machine = createRaft(config(), start())
    receive(machine, one, vote({ lastIndex: 1 }))
    expect(messages(receive(machine, two, vote()))).toMatchObject([{ granted: true }])
  })

  it('grants a pre-vote once its leader has been silent for an election timeout', () => {
    const machine = createRaft(config(three, { random: (n) => n - 1 }), start())
    const request = { kind: 'preVote', term: 3, lastIndex: 2, lastTerm: 2 } as const
    receive(machine, one, offer(4, 2))
    expect(ticksUntil(machine, () => messages(receive(machine, two, request))[0]?.term === 3)).toBe(10)
    expect(ticksUntilPreVote(machine)).toBe(9)
  })

  it('that lost durable state neither votes nor campaigns', () => {
    const machine = createRaft(config(), start({ mayVote: false }))
    expect(messages(receive(machine, one, vote()))).toMatchObject([{ granted: false }])
    expect(receive(machine, one, { kind: 'timeoutNow', term: 3 })).toMatchObject({ role: 'learner', term: 3 })
  })

  it('with a stalled disk waits five extra election timeouts before it campaigns', () => {
    const machine = follower()
    machine.step({ kind: 'disk', stalled: true })
    expect([ticksUntilPreVote(follower()), ticksUntilPreVote(machine)]).toEqual([10, 60])
  })

  it('campaigns early when the connection to its leader breaks, but once in an election timeout', () => {
    const machine = follower()
    const ticks = [two, one, one, one].map((peer) => {
      receive(machine, one, append({}))
      machine.step({ kind: 'connectionBroken', peer })
      return ticksUntilPreVote(machine)
    })
    expect(ticks).toEqual([10, 1, 10, 1])
  })
})

describe('a candidate', () => {
  it('counts its own vote only when it is on disk', () => {
    const machine = follower()
    const earlier = receive(machine, one, append({ entries: [data(3, 2)] }))
    const campaign = receive(machine, one, { kind: 'timeoutNow', term: 2 })
    receive(machine, two, { kind: 'voteReply', term: 3, granted: true })
    expect([persist(machine, earlier).role, persist(machine, campaign).role]).toEqual(['candidate', 'leader'])
  })

  it('does not count a pre-vote as a vote', () => {
    const machine = follower()
    persist(machine, receive(machine, one, { kind: 'timeoutNow', term: 2 }))
    expect(receive(machine, two, { kind: 'preVoteReply', term: 4, granted: true }).role).toBe('candidate')
  })

  it('counts only the pre-votes for its next term', () => {
    const machine = follower()
    machine.step({ kind: 'campaign' })
    for (const kind of ['preVoteReply', 'voteReply'] as const)
      expect(receive(machine, two, { kind, term: 2, granted: true }).role).toBe('precandidate')
  })

  it.each([
    [15, 40],
    [300, 200],
  ])('whose vote took %i ticks to write waits %i ticks for the others', (writeTicks, expected) => {
    const machine = follower()
    const campaign = receive(machine, one, { kind: 'timeoutNow', term: 2 })
    for (let tick = 0; tick < writeTicks; tick++) machine.step({ kind: 'tick' })
    persist(machine, campaign)
    expect(ticksUntilPreVote(machine)).toBe(expected)
  })
})

describe('the log of a follower', () => {
  it.each([
    ['previous entry', append({ term: 3, prevTerm: 3 })],
    ['entry', append({ term: 3, prevIndex: 1, prevTerm: 1, entries: [data(2, 3)] })],
    ['snapshot', offer(2, 3, 3)],
  ])('takes nothing in a term whose leader contradicts a committed entry with its %s', (_, message) => {
    const machine = follower()
    expect(receive(machine, two, message)).toMatchObject({ conflict: { index: 2, term: 3 }, send: [] })
    expect(receive(machine, two, append({ term: 3, entries: [data(3, 3)] }))).toMatchObject({ write: null, send: [] })
    expect(messages(receive(machine, one, append({ term: 4 })))).toMatchObject([{ success: true }])
  })

  it.each([1, 3])('takes no entry of term %i after one of term 2, from the leader of term 2', (term) => {
    expect(receive(follower(), one, append({ entries: [data(3, term)] }))).toMatchObject({ write: null, send: [] })
  })

  it('keeps its later entries when an old append arrives again', () => {
    const machine = follower()
    persist(machine, receive(machine, one, append({ entries: [data(3, 2), data(4, 2)] })))
    expect(receive(machine, one, append({ entries: [data(3, 2)] })).write).toBeNull()
  })

  it('is compared with the leader at the first uncommitted entry', () => {
    const machine = follower()
    receive(machine, one, append({ entries: [data(3, 2)] }))
    const output = receive(machine, two, append({ term: 3, prevIndex: 3, prevTerm: 3, commitIndex: 3 }))
    expect(output).toMatchObject({ conflict: null, send: [{ message: { success: false } }] })
  })

  it('is truncated on disk at the lowest of several conflicts in one turn', () => {
    const machine = follower()
    persist(machine, receive(machine, one, append({ entries: [data(3, 2), data(4, 2)] })))
    machine.step({ kind: 'message', from: two, message: append({ term: 3, prevIndex: 3, entries: [data(4, 3)] }) })
    expect(receive(machine, one, append({ term: 4, entries: [data(3, 4)] })).write?.truncateFrom).toBe(3)
  })

  it('accepts an append and ignores a snapshot from before its own snapshot', () => {
    const voterSet = { voters: group, addresses: [] }
    const machine = follower()
    for (const index of [9, 5]) machine.step({ kind: 'snapshotInstalled', index, term: 2, voterSet })
    expect(messages(receive(machine, one, append({})))).toMatchObject([{ success: true, index: 9 }])
    expect(machine.status()).toMatchObject({ snapshotIndex: 9, lastIndex: 9 })
  })

  it.each([
    ['ends before the snapshot', { snapshotIndex: 3 }],
    ['gap between the snapshot and the log', { firstIndex: 2 }],
  ])('is refused at the start: %s', (message, stored) => {
    expect(() => createRaft(config(), start(stored))).toThrow(message)
  })

  it('needs no snapshot of entries that it has committed', () => {
    const machine = follower()
    expect(receive(machine, one, offer(2, 2))).toMatchObject({
      fetchSnapshot: null,
      send: [{ message: { success: true, index: 2 } }],
    })
    receive(machine, one, offer(4, 2))
    const wanted = [3, 4].map((index) => {
      const next = append({ prevIndex: index - 1, entries: [data(index, 2)], commitIndex: index })
      return persist(machine, receive(machine, one, next)).fetchSnapshot
    })
    expect(wanted).toEqual([{ from: one, index: 4, term: 2 }, null])
  })

  it('restores the previous voters when their change is truncated', () => {
    const machine = follower()
    const payload = votersCodec.encode({ voters: [one, three], addresses: [] })
    expect(receive(machine, one, append({ entries: [{ index: 3, term: 2, kind: 'voters', payload }] })).voters).toEqual(
      [one, three],
    )
    expect(receive(machine, two, append({ term: 3, entries: [data(3, 3)] })).voters).toEqual(group)
  })
})

describe('a late or misdirected input', () => {
  it.each<RaftInput>([
    { kind: 'campaign' },
    { kind: 'message', from: two, message: { kind: 'timeoutNow', term: 3 } },
    { kind: 'message', from: two, message: append({ term: 3 }) },
    { kind: 'message', from: two, message: vote({ term: 4, lastIndex: 3, lastTerm: 3 }) },
    { kind: 'message', from: two, message: reply(3, 99) },
    { kind: 'message', from: two, message: reply(3, 1, { term: 2 }) },
    { kind: 'message', from: two, message: reply(1, 1, { success: false, refusedIndex: 3 }) },
    { kind: 'message', from: parseVoter('4'), message: reply(3, 1) },
  ])('changes nothing at a leader: %j', (input) => {
    const machine = leaderOfThree()
    const before = machine.status()
    machine.step(input)
    expect(machine.ready().send).toEqual([])
    expect(machine.status()).toEqual(before)
  })

  it.each<RaftInput>([
    { kind: 'startRound' },
    { kind: 'transferLeadership', to: null },
    { kind: 'entries', request: 1, entries: [] },
    { kind: 'message', from: two, message: reply(2, 1, { term: 2 }) },
  ])('changes nothing at a follower: %j', (input) => {
    const machine = follower()
    machine.step(input)
    expect(machine.status()).toEqual(follower().status())
  })

  it.each([
    ['a round that has not begun', reply(3, 99)],
    ['a voter that lost durable state', reply(3, 2, { forgetful: true })],
  ])('of %s confirms no leadership', (_, message) => {
    const machine = leaderOfThree()
    machine.step({ kind: 'startRound' })
    receive(machine, two, message)
    expect(machine.status()).toMatchObject({ round: 2, confirmedRound: 1 })
  })

  it.each([
    ['nothing', []],
    ['another index', [data(3, 3)]],
    ['another term', [data(2, 1)]],
  ])('with %s in place of the entries to read is not sent', (_, entries) => {
    const machine = leaderOfThree()
    machine.step({ kind: 'connectionBroken', peer: two })
    const { read } = receive(machine, two, reply(1, 1, { success: false, refusedIndex: 3, hintTerm: 1 }))
    expect(read).toMatchObject([{ request: 1, from: 2 }])
    machine.step({ kind: 'entries', request: 1, entries })
    expect(machine.ready().send).toEqual([])
  })
})

describe('a leadership transfer', () => {
  const stalled = { stalled: true }

  it.each([
    ['the longest log', reply(3, 1), reply(4, 1), three],
    ['a working disk', reply(4, 1, stalled), reply(3, 1), three],
    ['a working disk, in any order', reply(3, 1), reply(4, 1, stalled), two],
  ])('prefers the voter with %s', (_, ofTwo, ofThree, successor) => {
    const machine = leaderOfThree()
    machine.propose(bytes('x'))
    receive(machine, two, ofTwo)
    receive(machine, three, ofThree)
    machine.step({ kind: 'transferLeadership', to: null })
    expect(machine.status().transferringTo).toEqual(successor)
    expect(machine.changeVoters({ remove: two })).toBe('transferring')
  })

  it.each(['1', '4'])('to %s, which is no other voter, does not start', (name) => {
    const machine = leaderOfThree()
    machine.step({ kind: 'transferLeadership', to: parseVoter(name) })
    expect(machine.status().transferringTo).toBeNull()
  })

  it('ends after an election timeout, however often it is requested', () => {
    const machine = leaderOfThree()
    const ticks = (): boolean => {
      receive(machine, two, reply(3, 1))
      if (machine.status().transferringTo === null) return true
      machine.step({ kind: 'transferLeadership', to: three })
      return false
    }
    machine.step({ kind: 'transferLeadership', to: three })
    expect(ticksUntil(machine, ticks)).toBe(10)
  })

  it.each([
    ['starts if the others can commit without it', reply(4, 1), 10],
    ['does not start if another disk has stalled', reply(4, 1, stalled), Infinity],
    ['does not start if another voter is no further', reply(3, 1), Infinity],
  ])('away from a stalled disk %s', (_, ofThree, expected) => {
    const machine = leaderOfThree()
    machine.propose(bytes('x'))
    machine.propose(bytes('y'))
    machine.step({ kind: 'disk', stalled: true })
    const exchange = (): boolean => {
      receive(machine, two, reply(4, 1))
      receive(machine, three, ofThree)
      return machine.status().transferringTo !== null
    }
    exchange()
    expect(ticksUntil(machine, exchange)).toBe(expected)
  })
})

describe('a change of the voters', () => {
  it('needs a leader, must change something, and waits for the one before it', () => {
    const machine = leaderOfThree()
    const four = parseVoter('4')
    expect(follower().changeVoters({ remove: two })).toBe('not-leader')
    for (const change of [{ add: two }, { remove: four }, { move: four }])
      expect(machine.changeVoters(change)).toBe('no-change')
    expect(machine.changeVoters({ add: four })).toBe('not-caught-up')
    expect(machine.changeVoters({ move: two })).toEqual({ index: 4, term: 3 })
    expect(machine.changeVoters({ remove: two })).toBe('change-in-flight')
  })

  it('adds a learner only while it is connected and has caught up', () => {
    const machine = leaderOfThree()
    const learner = parseVoter('4')
    machine.step({ kind: 'learner', learner, present: true })
    ticksUntil(machine, () => machine.status().round === 2)
    receive(machine, learner, reply(2, 2))
    expect(machine.changeVoters({ add: learner })).toBe('not-caught-up')
    receive(machine, learner, reply(3, 2))
    expect(machine.status().peers.at(-1)).toMatchObject({ peer: learner, caughtUp: true, active: true })
    machine.step({ kind: 'learner', learner, present: false })
    expect(machine.changeVoters({ add: learner })).toBe('not-caught-up')
  })

  it('is on the disk of a sole voter before it is sent', () => {
    const machine = createRaft(config(one), start({ voterSet: { voters: [one], addresses: [] }, voterEntries: [] }))
    machine.step({ kind: 'campaign' })
    machine.step({ kind: 'learner', learner: two, present: true })
    persist(machine, persist(machine, machine.ready()))
    receive(machine, two, reply(3, 1))
    expect(machine.changeVoters({ remove: one })).toBe('no-change')
    machine.changeVoters({ add: two })
    const output = machine.ready()
    expect(output.send).toEqual([])
    expect(messages(persist(machine, output))).toMatchObject([{ entries: [{ kind: 'voters' }] }])
  })
})

it('the live view agrees with the status', () => {
  const machine = leaderOfThree()
  const { view } = machine
  const shared = Object.entries(machine.status()).filter(([name]) => name in view)
  for (const [name, value] of shared) expect(view).toHaveProperty(name, value)
  expect([view.self, view.snapshotTerm, view.termAt(2)]).toEqual([one, 0, 2])
})
