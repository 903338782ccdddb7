import { ErrorCode, type Uuid, ZERO_UUID } from '@millrace/base'
import type { FetchRequest, FetchResponse } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { ClientFetchSession } from '../../src/workload/fetch-session.ts'
import { answered } from './fetch-responses.ts'

const NAMES = 12
const IDS = 13
const ID = 'topicAAAAAAAAAAAAAAAAA'
const OTHER_ID = 'anewAAAAAAAAAAAAAAAAAA'

/** A request for partitions of one topic with their fetch offsets. */
function request(offsets: Readonly<Record<number, number>>, topicId: Uuid = ID, epoch = -1): FetchRequest {
  const partitions = Object.entries(offsets).map(([partition, fetchOffset]) => ({
    partition: Number(partition),
    currentLeaderEpoch: epoch,
    fetchOffset,
    lastFetchedEpoch: -1,
    logStartOffset: -1,
    partitionMaxBytes: 1000,
    replicaDirectoryId: ZERO_UUID,
    highWatermark: 0,
  }))
  return {
    clusterId: null,
    replicaId: -1,
    replicaState: { replicaId: -1, replicaEpoch: -1 },
    maxWaitMs: 0,
    minBytes: 0,
    maxBytes: 1000,
    isolationLevel: 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: [{ topic: 'topic', topicId, partitions }],
    forgottenTopicsData: [],
    rackId: '',
  }
}

/**
 * Builds a Fetch response that identifies the topic by name. `watermarks` maps each partition to its high watermark. A
 * negative value gives that partition an error.
 */
function response(sessionId: number, watermarks: Readonly<Record<number, number>> = {}): FetchResponse {
  const partitions = Object.entries(watermarks).map(([partition, highWatermark]) => {
    const errorCode = highWatermark < 0 ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.NONE
    return answered(Number(partition), { errorCode, highWatermark, lastStableOffset: highWatermark })
  })
  const responses = partitions.length === 0 ? [] : [{ topic: 'topic', topicId: ZERO_UUID, partitions }]
  return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, sessionId, responses, nodeEndpoints: [] }
}

function refusal(errorCode: ErrorCode): FetchResponse {
  return { ...response(0), errorCode }
}

/** The session fields of a request: id, epoch, partitions and removed partitions. */
function said({ sessionId, sessionEpoch, topics, forgottenTopicsData }: FetchRequest): unknown[] {
  return [
    sessionId,
    sessionEpoch,
    topics.flatMap(({ partitions }) => partitions.map(({ partition }) => partition)),
    forgottenTopicsData.flatMap(({ partitions }) => partitions),
  ]
}

/** Creates an established fetch session, with ID 7, for these partitions. */
function granted(offsets: Readonly<Record<number, number>>, version = NAMES): ClientFetchSession {
  const session = new ClientFetchSession()
  session.buildRequest(request(offsets), version)
  expect(session.handleResponse(response(7))).toBe('all')
  return session
}

describe('a simulated consumer with a fetch session', () => {
  it('sends only changed and removed partitions', () => {
    const session = new ClientFetchSession()
    expect(said(session.buildRequest(request({ 0: 5, 1: 5, 2: 5 }), NAMES))).toEqual([0, 0, [0, 1, 2], []])
    expect(session.handleResponse(response(7))).toBe('all')
    expect(said(session.buildRequest(request({ 0: 5, 1: 6 }), NAMES))).toEqual([7, 1, [1], [2]])
    expect(session.handleResponse(response(7))).toBe('news')
    expect(said(session.buildRequest(request({ 0: 5, 1: 6, 2: 5 }), NAMES))).toEqual([7, 2, [2], []])
    session.handleResponse(response(7))
    expect(said(session.buildRequest(request({ 0: 5, 1: 6, 2: 5 }, ID, 4), NAMES))).toEqual([7, 3, [0, 1, 2], []])
  })

  it('sends full requests until it gets a session, and after the broker has lost it', () => {
    const session = new ClientFetchSession()
    session.buildRequest(request({ 0: 5 }), NAMES)
    expect(session.handleResponse(response(0))).toBe('all')
    expect(said(session.buildRequest(request({ 0: 5 }), NAMES))).toEqual([0, 0, [0], []])
    session.handleResponse(response(7))
    session.buildRequest(request({ 0: 5 }), NAMES)
    expect(session.handleResponse(response(0))).toBe('news')
    expect(said(session.buildRequest(request({ 0: 5 }), NAMES))).toEqual([0, 0, [0], []])
  })

  it('ends a session with a full request after an error or a missing response', () => {
    for (const lost of [
      null,
      refusal(ErrorCode.INVALID_FETCH_SESSION_EPOCH),
      refusal(ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR),
    ]) {
      const session = granted({ 0: 5, 1: 5 })
      session.buildRequest(request({ 0: 6 }), NAMES)
      expect(session.handleResponse(lost)).toBe('none')
      expect(said(session.buildRequest(request({ 0: 6 }), NAMES))).toEqual([7, 0, [0], []])
      expect(session.handleResponse(response(8))).toBe('all')
      expect(said(session.buildRequest(request({ 0: 6 }), NAMES))).toEqual([8, 1, [], []])
    }
  })

  it('does not end a session that the broker does not know', () => {
    const session = granted({ 0: 5 })
    session.buildRequest(request({ 0: 6 }), NAMES)
    expect(session.handleResponse(refusal(ErrorCode.FETCH_SESSION_ID_NOT_FOUND))).toBe('none')
    expect(said(session.buildRequest(request({ 0: 6 }), NAMES))).toEqual([0, 0, [0], []])
  })

  it('removes a topic with its old id after it was recreated, and adds it with the new one', () => {
    const byId = granted({ 0: 5 }, IDS)
    const sent = byId.buildRequest(request({ 0: 5 }, OTHER_ID), IDS)
    expect(said(sent)).toEqual([7, 1, [0], [0]])
    expect([sent.topics[0]?.topicId, sent.forgottenTopicsData[0]?.topicId]).toEqual([OTHER_ID, ID])
    expect(said(granted({ 0: 5 }).buildRequest(request({ 0: 5 }, OTHER_ID), NAMES))).toEqual([7, 1, [], []])
  })

  it('knows the high watermarks of the session until there is an error', () => {
    const session = new ClientFetchSession()
    session.buildRequest(request({ 0: 5, 1: 5 }), NAMES)
    session.handleResponse(response(7, { 0: 9, 1: 8 }))
    session.buildRequest(request({ 0: 9, 1: 5 }), NAMES)
    session.handleResponse(response(7, { 1: -1 }))
    // With a name-based Fetch version, learning the topic ID does not count as a topic change.
    session.buildRequest(request({ 0: 9, 1: 5 }, OTHER_ID), NAMES)
    session.handleResponse(response(7))
    expect([0, 1, 2].map((partition) => session.highWatermarkOf('topic', partition))).toEqual([9, -1, -1])
    session.buildRequest(request({ 0: 9 }), NAMES)
    session.handleResponse(null)
    session.buildRequest(request({ 0: 9 }), NAMES)
    expect(session.highWatermarkOf('topic', 0)).toBe(-1)
  })

  it('finds topics by id in versions that use ids', () => {
    const session = new ClientFetchSession()
    const named = (topicId: Uuid): FetchResponse => {
      const reply = response(7, { 0: 9 })
      return { ...reply, responses: reply.responses.map((topic) => ({ ...topic, topic: '', topicId })) }
    }
    session.buildRequest(request({ 0: 5 }), IDS)
    session.handleResponse(named(ID))
    expect(session.highWatermarkOf('topic', 0)).toBe(9)
    session.buildRequest(request({ 0: 5 }), IDS)
    expect(() => session.handleResponse(named(OTHER_ID))).toThrow('was not requested')
  })

  it('reports a violation if the response has a removed partition or another session id', () => {
    const stranger = granted({ 0: 5, 1: 5 })
    stranger.buildRequest(request({ 0: 5 }), NAMES)
    expect(() => stranger.handleResponse(response(7, { 1: 9 }))).toThrow('fetch-session')
    const other = granted({ 0: 5 })
    other.buildRequest(request({ 0: 5 }), NAMES)
    expect(() => other.handleResponse(response(8))).toThrow('fetch-session')
  })

  it('must be refused with any epoch except the next one', () => {
    for (const [step, epoch] of [
      ['repeats', 1],
      ['skips', 3],
    ] as const) {
      const session = granted({ 0: 5 })
      session.buildRequest(request({ 0: 5 }), NAMES)
      session.handleResponse(response(7))
      expect(said(session.buildRequest(request({ 0: 6 }), NAMES, step))).toEqual([7, epoch, [0], []])
      expect(session.handleResponse(refusal(ErrorCode.INVALID_FETCH_SESSION_EPOCH))).toBe('none')
      session.buildRequest(request({ 0: 6 }), NAMES)
      session.handleResponse(response(9))
      session.buildRequest(request({ 0: 6 }), NAMES, step)
      expect(() => session.handleResponse(response(9))).toThrow('fetch-session')
    }
  })

  it('ends with a full request that gets no new session', () => {
    const session = granted({ 0: 5, 1: 5 })
    expect(said(session.buildRequest(request({ 0: 5, 1: 5 }), NAMES, 'ends'))).toEqual([7, -1, [0, 1], []])
    expect(session.handleResponse(response(0, { 0: 9, 1: 9 }))).toBe('all')
    expect(said(session.buildRequest(request({ 0: 5, 1: 5 }), NAMES))).toEqual([0, 0, [0, 1], []])
    session.handleResponse(response(8))
    session.buildRequest(request({ 0: 5 }), NAMES, 'ends')
    expect(() => session.handleResponse(response(8))).toThrow('fetch-session')
  })

  it('works normally before there is a session', () => {
    for (const step of ['ends', 'repeats', 'skips'] as const) {
      const session = new ClientFetchSession()
      expect(said(session.buildRequest(request({ 0: 5 }), NAMES, step))).toEqual([0, 0, [0], []])
      expect(session.handleResponse(response(7))).toBe('all')
    }
  })
})
