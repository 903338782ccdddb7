import { describe, expect, it } from 'vitest'
import { checkIncarnations, type TopicIncarnation } from '../src/check-incarnations.ts'
import type { Operation } from '../src/operation.ts'

// The topic is deleted at time 500, and recreated under the same name at time 600.
const INCARNATIONS: readonly TopicIncarnation[] = [
  { name: 't', id: 'old', createdUs: 100, deletedUs: 500 },
  { name: 't', id: 'new', createdUs: 600, deletedUs: Infinity },
]

function operation(kind: Operation['kind'], fromUs: number, more: Partial<Operation> = {}): Operation {
  const times = { invokedUs: fromUs, endedUs: fromUs + 10 }
  return { client: 'c', kind, ...times, outcome: 'ok', topic: 't', partition: 0, values: [], ...more }
}

function request(asked: 'create-topic' | 'delete-topic', fromUs: number, more: Partial<Operation> = {}): Operation {
  return operation('admin', fromUs, { asked, partition: -1, ...more })
}

const REQUESTS = [request('create-topic', 95), request('delete-topic', 495), request('create-topic', 595)]

function broken(history: readonly Operation[], incarnations = INCARNATIONS): readonly string[] {
  return [...new Set(checkIncarnations([...REQUESTS, ...history], incarnations).map(({ invariant }) => invariant))]
}

describe('requests to the controller', () => {
  it('may be carried out once, also after their client has given up', () => {
    expect(broken([])).toEqual([])
    const late = request('delete-topic', 200, { outcome: 'info', topicId: 'new' })
    const [first, second] = INCARNATIONS as [TopicIncarnation, TopicIncarnation]
    expect(broken([late], [first, { ...second, deletedUs: 900 }])).toEqual([])
  })

  it('must not be carried out twice, after a refusal, or for another id', () => {
    const [first, second] = INCARNATIONS as [TopicIncarnation, TopicIncarnation]
    const incarnations = [first, { ...second, deletedUs: 900 }]
    expect(broken([], incarnations)).toEqual(['unasked-decision'])
    expect(broken([request('delete-topic', 895, { outcome: 'fail' })], incarnations)).toEqual(['unasked-decision'])
    expect(broken([request('delete-topic', 895, { topicId: 'old' })], incarnations)).toContain('unasked-decision')
  })

  it('may have been carried out in any order that explains all decisions', () => {
    const [first, second] = INCARNATIONS as [TopicIncarnation, TopicIncarnation]
    const [create, , createAgain] = REQUESTS as [Operation, Operation, Operation]
    const named = request('delete-topic', 490, { endedUs: 950 })
    const ofOld = request('delete-topic', 480, { topicId: 'old', outcome: 'info' })
    const incarnations = [first, { ...second, deletedUs: 900 }]
    const brokenBy = (...deletions: readonly Operation[]): readonly string[] =>
      checkIncarnations([create, createAgain, ...deletions], incarnations).map(({ invariant }) => invariant)
    expect(brokenBy(named, ofOld)).toEqual([])
    expect(brokenBy(named)).toEqual(['unasked-decision'])
  })

  it('show by their mark which of them has created a topic', () => {
    const [first, second] = INCARNATIONS as [TopicIncarnation, TopicIncarnation]
    const [create, remove] = REQUESTS as [Operation, Operation]
    const incarnations = [
      { ...first, mark: '1' },
      { ...second, mark: '3' },
    ]
    const marked = (mark: string, outcome: Operation['outcome']): Operation =>
      request('create-topic', 595, { mark, outcome })
    const brokenBy = (...more: readonly Operation[]): readonly string[] =>
      checkIncarnations([{ ...create, mark: '1' }, remove, marked('2', 'info'), ...more], incarnations).map(
        (violation) => violation.invariant,
      )
    expect(brokenBy(marked('3', 'info'))).toEqual([])
    // The new topic is tagged '3', but the request with that tag was rejected. The unanswered request cannot have
    // created the topic either, because its tag is '2'.
    expect(brokenBy(marked('3', 'fail'))).toEqual(['unasked-decision'])
  })

  it('have an effect when they are acknowledged', () => {
    expect(broken([request('delete-topic', 700)])).toEqual(['idle-request'])
  })

  it('may share a deletion that they overlap, if the cluster allows that', () => {
    const shared = (fromUs: number): readonly string[] =>
      checkIncarnations([...REQUESTS, request('delete-topic', fromUs)], INCARNATIONS, { sharesDeletions: true }).map(
        ({ invariant }) => invariant,
      )
    expect(broken([request('delete-topic', 497)])).toEqual(['idle-request'])
    expect([shared(497), shared(501)]).toEqual([[], ['idle-request']])
  })
})

describe('records', () => {
  const send = (fromUs: number, more: Partial<Operation> = {}): Operation =>
    operation('send', fromUs, { values: [{ value: 'v', offset: 0 }], ...more })
  const poll = (topicId: string, more: Partial<Operation> = {}): Operation =>
    operation('poll', 800, { topicId, values: [{ value: 'v', offset: 0 }], ...more })

  it('are found in the topic to which they were sent', () => {
    expect(broken([send(700), poll('new')])).toEqual([])
    expect(broken([send(700, { topicId: 'new' }), poll('new')])).toEqual([])
    expect(broken([send(400, { outcome: 'info' }), poll('new')])).toEqual([])
  })

  it('may also be written to the next topic of that name by a late copy of the request, while their transaction is open', () => {
    const repeated = (settledUs: number, more: Partial<Operation> = {}): Operation =>
      send(400, { copies: 2, settledUs, ...more })
    const both = [poll('old', { invokedUs: 450 }), poll('new')]
    expect(broken([repeated(650), ...both])).toEqual([])
    expect(broken([repeated(550), ...both])).toEqual(['foreign-record'])
    expect(broken([repeated(650, { copies: 1 }), ...both])).toEqual(['foreign-record'])
    expect(broken([repeated(650, { topicId: 'old' }), ...both])).toEqual(['foreign-record'])
  })

  it('must not be found in a topic that took the name of theirs', () => {
    expect(broken([send(400), poll('new')])).toEqual(['foreign-record'])
    expect(broken([send(595, { topicId: 'old' }), poll('new')])).toEqual(['foreign-record'])
    expect(broken([send(595, { outcome: 'info' }), poll('old'), poll('new')])).toEqual(['foreign-record'])
    expect(broken([send(700), poll('new', { partition: 1 })])).toEqual(['foreign-record'])
    expect(broken([poll('new')])).toEqual(['foreign-record'])
  })
})

describe('committed offsets', () => {
  const commit = (from: number, fromUs: number, more: Partial<Operation> = {}): Operation =>
    operation('commit', fromUs, { group: 'g', from, ...more })
  const committed = (answer: number, more: Partial<Operation> = {}): Operation =>
    operation('committed', 900, { group: 'g', answer, topicId: 'new', ...more })

  it('belong to one topic, not to the next one of its name', () => {
    expect(broken([commit(1, 300), committed(-1)])).toEqual([])
    expect(broken([commit(1, 300), committed(1)])).toEqual(['inherited-offset'])
    expect(broken([commit(1, 595, { topicId: 'old' }), committed(1)])).toEqual(['inherited-offset'])
    const byName = operation('committed', 900, { group: 'g', answer: 1 })
    expect(broken([commit(1, 300), { ...byName, final: true }])).toEqual(['inherited-offset'])
  })

  it('are the last ones that were committed', () => {
    const both = [commit(1, 700, { topicId: 'new' }), commit(2, 800, { topicId: 'new' })]
    expect(broken([...both, committed(2)])).toEqual([])
    expect(broken([...both, committed(1)])).toEqual(['lost-offset'])
    expect(broken([...both, committed(-1)])).toEqual(['lost-offset'])
    expect(broken([...both, committed(3)])).toEqual(['phantom-offset'])
  })

  it('of one connection are carried out in order, even if both are under way', () => {
    const both = [1, 2].map((offset) => commit(offset, 700, { topicId: 'new', connection: 5 }))
    expect(broken([...both, committed(1)])).toEqual(['lost-offset'])
    const apart = [1, 2].map((offset) => commit(offset, 700, { topicId: 'new', connection: offset }))
    expect(broken([...apart, committed(1)])).toEqual([])
  })

  it('of a transaction count when it is committed, in the order in which they were sent', () => {
    const inOne = (outcome: 'committed' | 'aborted', settledUs = 850): Partial<Operation> => ({
      topicId: 'new',
      settledUs,
      transaction: { name: 't', outcome },
    })
    const older = commit(1, 700, inOne('committed', 890))
    expect(broken([older, commit(2, 800, inOne('committed')), committed(2)])).toEqual([])
    expect(broken([older, commit(2, 800, inOne('committed')), committed(1)])).toEqual(['lost-offset'])
    expect(broken([older, commit(2, 800, inOne('aborted')), committed(1)])).toEqual([])
    expect(broken([older, commit(2, 800, inOne('aborted')), committed(2)])).toEqual(['phantom-offset'])
  })
})
