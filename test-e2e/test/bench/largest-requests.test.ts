import { expect, it } from 'vitest'
import { measureLargestRequests } from '../../src/bench/largest-requests/measure.ts'

/**
 * The APIs that are slowest or whose responses can far exceed the request. `npm run bench -- largest-requests` tests all
 * APIs.
 */
const APIS = ['Fetch', 'Metadata', 'OffsetFetch', 'DescribeGroups', 'CreateTopics', 'AlterUserScramCredentials']

it('a node with little memory answers the largest requests, and goes on serving others', async () => {
  const { measured, failures, peakBytes } = await measureLargestRequests(APIS)
  expect(failures).toEqual([])
  expect(new Set(measured.map(({ api }) => api))).toEqual(new Set(APIS))
  // If the node did not limit the work per request, these requests would take seconds. Assert on CPU time, because wall
  // time mostly reflects machine load.
  expect(measured.filter(({ cpuMs }) => cpuMs > 5_000)).toEqual([])
  expect(peakBytes).toBeLessThan(1_000_000_000)
}, 600_000)
