import { expect, it } from 'vitest'
import { measureLargestRequests } from '../../src/bench/largest-requests/measure.ts'

/** Those whose answers can be much larger than the request, and those that were the slowest. `npm run e2e -- largest-requests` tries all. */
const APIS = ['Fetch', 'Metadata', 'OffsetFetch', 'DescribeGroups', 'CreateTopics', 'AlterUserScramCredentials']

it('a node with little memory answers the largest requests, and goes on serving others', async () => {
  const { measured, failures, peakBytes } = await measureLargestRequests(APIS)
  expect(failures).toEqual([])
  expect(new Set(measured.map(({ api }) => api))).toEqual(new Set(APIS))
  // Seconds before there were limits. Real time would tell more of the machine than of the node.
  expect(measured.filter(({ cpuMs }) => cpuMs > 5_000)).toEqual([])
  expect(peakBytes).toBeLessThan(1_000_000_000)
}, 600_000)
