import { describe, expect, it } from 'vitest'
import type { Identity, IdentityResult } from '../../src/quorum/identity.ts'
import { planStart, type StartFacts, type StartPlan } from '../../src/quorum/start-plan.ts'

const OWN = 'AAAAAAAAAAAAAAAAAAAAAw'
const OTHER = 'AAAAAAAAAAAAAAAAAAAABA'
const CLUSTER = 'AAAAAAAAAAAAAAAAAAAABQ'
const FOREIGN = 'AAAAAAAAAAAAAAAAAAAABg'

const blank = { hardState: null, firstIndex: 1, lastIndex: 0, lastTerm: 0, damage: null }
const used = { hardState: { term: 4, votedFor: null }, firstIndex: 1, lastIndex: 9, lastTerm: 4, damage: null }
const formation = {
  clusterId: CLUSTER,
  voters: [
    { id: 1, directoryId: OWN },
    { id: 2, directoryId: OTHER },
  ],
}
const identity: Identity = { directoryId: OWN, clusterId: CLUSTER, formation, store: 'raft' }
const read: IdentityResult = { kind: 'read', identity }

function plan(facts: Partial<StartFacts>): StartPlan {
  return planStart({
    nodeId: 1,
    directoryId: OWN,
    clusterId: null,
    alone: false,
    storePath: '/quorum/raft',
    identity: { kind: 'absent' },
    store: blank,
    formation: null,
    snapshot: null,
    ...facts,
  })
}

describe('a node that starts', () => {
  it('waits if it is empty and has never been used', () => {
    expect(plan({})).toEqual({ kind: 'wait' })
  })

  it('waits if it crashed between the first write of a learner and the identity file', () => {
    expect(plan({ store: { ...blank, hardState: { term: 0, votedFor: null } } })).toEqual({ kind: 'wait' })
  })

  it('runs with its stored identity', () => {
    expect(plan({ identity: read, store: used, clusterId: CLUSTER })).toEqual({ kind: 'run', identity, write: false })
  })

  it('runs as one of the first voters if it crashed before the identity file was written', () => {
    expect(plan({ store: used, formation })).toEqual({ kind: 'run', identity, write: true })
  })

  it('becomes a new voter if its log is missing', () => {
    expect(plan({ identity: read })).toMatchObject({
      kind: 'rejoin',
      clusterId: CLUSTER,
      reason: 'the log is missing',
    })
    expect(plan({ clusterId: CLUSTER })).toMatchObject({ kind: 'rejoin', clusterId: CLUSTER, formation: null })
  })

  it('becomes a new voter if its log is damaged', () => {
    const store = { ...used, damage: { reason: 'a block is flipped' } }
    expect(plan({ identity: read, store })).toMatchObject({ kind: 'rejoin', reason: 'a block is flipped' })
  })

  it('waits if its log is damaged but was never used', () => {
    expect(plan({ store: { ...blank, damage: { reason: 'a block is flipped' } } })).toEqual({ kind: 'wait' })
  })

  it('becomes a new voter if entries between its snapshot and its log are missing', () => {
    const store = { ...used, firstIndex: 6 }
    const reason = 'the entries between the newest readable snapshot and the log are missing'
    expect(plan({ identity: read, store })).toMatchObject({ kind: 'rejoin', reason })
    expect(plan({ identity: read, store, snapshot: { clusterId: CLUSTER, index: 4 } })).toMatchObject({ reason })
    expect(plan({ identity: read, store, snapshot: { clusterId: CLUSTER, index: 5 } })).toMatchObject({ kind: 'run' })
  })

  it('becomes a new voter if its identity file is damaged or missing', () => {
    expect(plan({ identity: { kind: 'damaged' }, store: used, formation })).toMatchObject({ kind: 'rejoin' })
    const others = { clusterId: CLUSTER, voters: [{ id: 1, directoryId: OTHER }] }
    expect(plan({ store: used, formation: others })).toMatchObject({ kind: 'rejoin', clusterId: CLUSTER })
  })

  it('does not start if it is the only voter and lost its log', () => {
    const answer = plan({ identity: read, alone: true })
    expect(answer.kind === 'refuse' && answer.error.message).toBe(
      'the only controller lost data of the metadata log: the log is missing',
    )
  })

  it('does not start if the id of its cluster is unknown', () => {
    const answer = plan({ identity: { kind: 'damaged' } })
    expect(answer.kind === 'refuse' && answer.error.code).toBe('STORE_DAMAGED')
  })

  it('does not start with a file of a newer release', () => {
    const answer = plan({ identity: { kind: 'future', version: 2 } })
    expect(answer.kind === 'refuse' && answer.error.message).toBe(
      'quorum-identity.json has version 2, which this release cannot read',
    )
  })

  it('does not start with files of two clusters', () => {
    const answer = plan({ identity: read, store: used, clusterId: FOREIGN })
    expect(answer.kind === 'refuse' && answer.error.code).toBe('DIRECTORY_FOREIGN')
    const snapshot = { clusterId: FOREIGN, index: 3 }
    expect(plan({ identity: read, store: used, snapshot })).toMatchObject({ kind: 'refuse' })
  })
})
