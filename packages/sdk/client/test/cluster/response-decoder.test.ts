import { decodeResponse, encodeResponse, MetadataApi } from '@millrace/protocol'
import { ZERO_UUID } from '@millrace/base'
import { expect, test } from 'vitest'
import { listedTopics } from '../../src/cluster/metadata-cache.ts'
import { ResponseDecoder } from '../../src/cluster/response-decoder.ts'
import { PROCESS } from '../../src/process-world.ts'

const ASKED = { api: MetadataApi, version: 12 }

function frameOf(topicCount: number, partitionCount: number): Uint8Array {
  const state = { errorCode: 0, leaderId: 1, leaderEpoch: 0, replicaNodes: [1, 2, 3], isrNodes: [1, 2, 3] }
  const partitions = Array.from({ length: partitionCount }, (_, at) => ({
    ...state,
    partitionIndex: at,
    offlineReplicas: [],
  }))
  const topic = { errorCode: 0, topicId: ZERO_UUID, isInternal: false, partitions, topicAuthorizedOperations: 0 }
  const topics = Array.from({ length: topicCount }, (_, at) => ({ ...topic, name: `t${at}` }))
  const cluster = { throttleTimeMs: 0, brokers: [], clusterId: 'c', controllerId: 1, errorCode: 0 }
  const response = { ...cluster, topics, clusterAuthorizedOperations: -(2 ** 31) }
  return Buffer.concat(encodeResponse(MetadataApi, 12, 7, response)).subarray(4)
}

function decoding(): { decoder: ResponseDecoder; seen: { turns: number; failures: Error[] } } {
  const seen = { turns: 0, failures: [] as Error[] }
  const afterReading = (run: () => void) => {
    seen.turns++
    return PROCESS.afterReading(run)
  }
  return { seen, decoder: new ResponseDecoder({ afterReading }, (error) => seen.failures.push(error)) }
}

test.each([
  [1, 20_000],
  [2000, 10],
])(
  'the metadata of %i topics of %i partitions is decoded in turns, before later responses',
  async (topics, partitions) => {
    const { decoder, seen } = decoding()
    const frames = [frameOf(topics, partitions), frameOf(1, 1)]
    const responses: unknown[] = []
    await Promise.all(frames.map(async (frame) => responses.push(await decoder.decode(ASKED, frame))))
    expect(seen.turns).toBe(3)
    expect(JSON.stringify(responses)).toBe(
      JSON.stringify(frames.map((encoded) => decodeResponse(MetadataApi, 12, encoded).value)),
    )
    expect(decoder.decode(ASKED, frameOf(1, 1))).toHaveProperty('clusterId', 'c')
  },
)

test('a response that turns out to be cut short fails the connection and the later responses', async () => {
  const { decoder, seen } = decoding()
  const responses = [frameOf(2000, 10).subarray(0, -50), frameOf(1, 1)].map((frame) => decoder.decode(ASKED, frame))
  for (const response of responses) await expect(response).rejects.toThrow('cannot decode the Metadata response')
  expect(seen.failures.map(({ name }) => name)).toEqual(['ProtocolError'])
})

test('a long list of topics is converted in steps', () => {
  expect([...listedTopics(decodeResponse(MetadataApi, 12, frameOf(25, 1000)).value.topics, 0)]).toHaveLength(2)
})
