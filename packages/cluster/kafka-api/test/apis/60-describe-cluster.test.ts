import { ErrorCode } from '@millrace/base'
import { DescribeClusterApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { harness } from '../harness.ts'
import type { Harness } from '../harness.ts'

describe('DescribeCluster', () => {
  const ask = (of: Harness, version: number, change: object = {}) =>
    of.connect().ask(DescribeClusterApi, version, {
      includeClusterAuthorizedOperations: false,
      endpointType: 1,
      includeFencedBrokers: false,
      ...change,
    })

  test('lists live brokers, and fenced ones on request', () => {
    const of = harness()
    of.broker.image.addBroker(2, { fenced: true })
    expect(ask(of, 0).brokers.map(({ brokerId }) => brokerId)).toEqual([1])
    const all = ask(of, 2, { includeFencedBrokers: true, includeClusterAuthorizedOperations: true })
    expect(all.brokers.map(({ brokerId, isFenced }) => [brokerId, isFenced])).toEqual([
      [1, false],
      [2, true],
    ])
    expect(all).toMatchObject({ controllerId: 1, clusterAuthorizedOperations: 8096, errorCode: 0 })
  })

  test('refuses to list controllers, and says what to use instead', () => {
    expect(ask(harness(), 1, { endpointType: 2 })).toMatchObject({
      errorCode: ErrorCode.MISMATCHED_ENDPOINT_TYPE,
      errorMessage: expect.stringContaining('use --bootstrap-server'),
    })
    expect(ask(harness(), 1, { endpointType: 9 }).errorCode).toBe(ErrorCode.UNSUPPORTED_ENDPOINT_TYPE)
  })

  test('returns an empty cluster id, not null, until the cluster has one', () => {
    const of = harness()
    of.broker.image.clusterId = null
    expect(ask(of, 1).clusterId).toBe('')
  })
})
