import type { ErrorCode } from '@millrace/base'
import { APIS, type FetchResponse, type ProduceRequest, type ProduceResponse } from '@millrace/protocol'
import { codec, inflate, readRecords, recordCount, recordsSection } from '@millrace/records'

export function recordsOf(batch: Uint8Array): ReturnType<typeof readRecords> {
  if (recordCount(batch, 0) === 0) return []
  const name = codec(batch, 0) ?? 'none'
  return readRecords(batch, 0, name === 'none' ? undefined : inflate(name, recordsSection(batch, 0), 1 << 30))
}

export function produced(
  index: number,
  errorCode: number,
  baseOffset = -1,
): ProduceResponse['responses'][number]['partitionResponses'][number] {
  return {
    index,
    errorCode,
    baseOffset,
    logAppendTimeMs: -1,
    logStartOffset: 0,
    recordErrors: [],
    errorMessage: null,
    currentLeader: { leaderId: -1, leaderEpoch: -1 },
  }
}

export function fetched(
  partitionIndex: number,
  errorCode: number,
): FetchResponse['responses'][number]['partitions'][number] {
  return {
    partitionIndex,
    errorCode,
    highWatermark: -1,
    lastStableOffset: -1,
    logStartOffset: -1,
    divergingEpoch: { epoch: -1, endOffset: -1 },
    currentLeader: { leaderId: -1, leaderEpoch: -1 },
    snapshotId: { endOffset: -1, epoch: -1 },
    abortedTransactions: [],
    preferredReadReplica: -1,
    records: Buffer.alloc(0),
  }
}

/** Builds a Produce response by calling `answer` for every partition of the request. */
export function answerAll(
  request: ProduceRequest,
  answer: (topic: string, index: number, records: Uint8Array) => ReturnType<typeof produced>,
): ProduceResponse {
  return {
    throttleTimeMs: 0,
    nodeEndpoints: [],
    responses: request.topicData.map(({ name, topicId, partitionData }) => ({
      name,
      topicId,
      partitionResponses: partitionData.map(({ index, records }) => answer(name, index, records ?? new Uint8Array())),
    })),
  }
}

/** A script that refuses all batches of a request. */
export function refusing(code: ErrorCode): (requested: { readonly request: ProduceRequest }) => ProduceResponse {
  return ({ request }) => answerAll(request, (_topic, index) => produced(index, code))
}

export function versions(features: ReadonlyMap<string, number>): unknown {
  return {
    errorCode: 0,
    apiKeys: APIS.map(({ key, advertised }) => ({ apiKey: key, minVersion: advertised[0], maxVersion: advertised[1] })),
    throttleTimeMs: 0,
    supportedFeatures: [],
    finalizedFeaturesEpoch: -1,
    finalizedFeatures: [...features].map(([name, level]) => ({ name, maxVersionLevel: level, minVersionLevel: level })),
    zkMigrationReady: false,
  }
}
