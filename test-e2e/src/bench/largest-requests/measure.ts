import { ErrorCode, errorName, ZERO_UUID } from '@millrace/base'
import type { Cluster, ProcessNode } from '@millrace/chaos'
import {
  type Api,
  APIS,
  ApiVersionsApi,
  CreateAclsApi,
  decodeResponse,
  encodeRequest,
  MAX_REQUEST_ELEMENTS,
  MetadataApi,
  OffsetCommitApi,
} from '@millrace/protocol'
import { errorCodes } from '../../compat/compare/connections.ts'
import { ClusterView, until } from '../../harness/cluster/cluster-view.ts'
import { CLI, millraceFrom } from '../../harness/cluster/node-program.ts'
import { cpuMs, peakBytes, residentBytes } from '../../harness/cluster/proc.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { commitRequest, metadataRequest, Wire } from '../../harness/cluster/clients/wire.ts'
import { OtherClient } from './other-client.ts'
import { type Content, type Known, type LargestRequest, largestRequests } from './requests.ts'

const HEAP_MB = 512
/** The size limit for requests that carry no records. */
const REQUEST_BYTES = 8 * 1024 * 1024
const RESPONSE_MS = 60_000
const PARTITIONS = 500
const SMALL = millraceFrom(CLI, `--max-old-space-size=${HEAP_MB}`)
const LINES = [
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:admin',
  'allow.everyone.if.no.acl.found=true',
  'offsets.topic.num.partitions=4',
  'transaction.state.log.num.partitions=4',
]
/** APIs that are skipped, because they would make the node connect to arbitrary addresses or leave its cluster. */
const NOT_TRIED: ReadonlySet<string> = new Set(['AddRaftVoter', 'RemoveRaftVoter', 'UnregisterBroker'])
/** The topic of the client that measures the node's responsiveness. */
const TOPIC = 'other'

export interface Measurement {
  readonly api: string
  readonly list: string
  readonly content: Content
  readonly requestBytes: number
  /** The errors in the response, or a note that the connection was closed. */
  readonly answer: string
  /** The CPU time of the node until the response. */
  readonly cpuMs: number
  /** The longest time that a request of another client took meanwhile. */
  readonly waitedMs: number
  readonly residentBytes: number
}

export interface LargestRequests {
  readonly measured: readonly Measurement[]
  /** The problems found: missing or undecodable responses, failed requests of the other client, and logged errors. */
  readonly failures: readonly string[]
  readonly peakBytes: number
}

/** Starts a node with little memory and sends it the largest requests of these APIs. */
export async function measureLargestRequests(
  apis: readonly string[],
  done: (measured: Measurement) => void = () => {},
): Promise<LargestRequests> {
  await using cluster = await startCluster(1, LINES, SMALL)
  const node = cluster.node(1)
  const known = await prepare(cluster)
  const versions = await view(cluster).ask((wire) =>
    wire.ask(ApiVersionsApi, 3, { clientSoftwareName: 'test', clientSoftwareVersion: '1' }),
  )
  await using other = new OtherClient({ port: node.port, topic: TOPIC })
  await other.takeStats()
  const measured: Measurement[] = []
  const failures: string[] = []
  for (const api of APIS.filter(({ name }) => apis.includes(name) && !NOT_TRIED.has(name))) {
    const served = versions.apiKeys.find(({ apiKey }) => apiKey === api.key)
    if (served === undefined) continue
    const version = Math.min(served.maxVersion, api.versions[1])
    for (const request of largestRequests(api, version, known, {
      elements: MAX_REQUEST_ELEMENTS,
      bytes: REQUEST_BYTES,
    })) {
      const one = await measure(node, request, other, failures)
      measured.push(one)
      done(one)
    }
  }
  const errors = node.lines().filter(({ level }) => level === 'error')
  failures.push(...errors.map((line) => `log: ${JSON.stringify(line).slice(0, 500)}`))
  return { measured, failures, peakBytes: peakBytes(node.pid) }
}

const view = (cluster: Cluster): ClusterView => new ClusterView(cluster)

/**
 * Creates the resources that the requests refer to: a topic with many partitions, and a group with a committed offset
 * and large metadata for each partition. Also denies access to some names.
 */
async function prepare(cluster: Cluster): Promise<Known> {
  const known = { topic: 'known', group: 'known', partitions: PARTITIONS }
  await view(cluster).createTopic(TOPIC, [[1]])
  await view(cluster).createTopic(
    known.topic,
    Array.from({ length: PARTITIONS }, () => [1]),
  )
  const { topics } = await view(cluster).ask((wire) => wire.ask(MetadataApi, 12, metadataRequest([known.topic])))
  const commit = commitRequest(known.group, known.topic, { count: PARTITIONS, metadata: 'm'.repeat(4_000) })
  await until('committed offsets', 60_000, async () => {
    const response = await view(cluster).ask((wire) => wire.ask(OffsetCommitApi, 8, commit))
    return response.topics[0]?.partitions[0]?.errorCode === 0
  })
  const rule = { resourceName: 'denied', resourcePatternType: 4, principal: 'User:*', host: '*', operation: 2 }
  const creations = [2, 3, 5].map((resourceType) => ({ ...rule, resourceType, permissionType: 2 }))
  await view(cluster).ask((wire) => wire.ask(CreateAclsApi, 3, { creations }))
  return { ...known, topicId: topics[0]?.topicId ?? ZERO_UUID }
}

// oxlint-disable-next-line max-params -- the node, the request, and the failure callback.
async function measure(
  node: ProcessNode,
  { api, version, list, content, value }: LargestRequest,
  other: OtherClient,
  failures: string[],
): Promise<Measurement> {
  const what = `${api.name} ${list} ${content}`
  const frame = Buffer.concat(encodeRequest(api, version, 1, 'large', value))
  using wire = await Wire.open(node.port)
  const before = cpuMs(node.pid)
  const answered = wire.rawAnswer(1).then(
    (bytes) => findErrors(api, version, bytes),
    () => ({ codes: [], text: 'closed the connection' }),
  )
  wire.write(frame)
  const late = new Promise<null>((resolve) => void setTimeout(resolve, RESPONSE_MS, null).unref())
  const answer = await Promise.race([answered, late])
  const takeStats = await other.takeStats()
  if (answer === null) failures.push(`${what}: no answer`)
  if (answer?.codes.some((code) => code === ErrorCode.UNKNOWN_SERVER_ERROR)) failures.push(`${what}: ${answer.text}`)
  for (const failure of takeStats.failures) failures.push(`${what}: another client got ${failure}`)
  return {
    api: api.name,
    list,
    content,
    requestBytes: frame.length,
    answer: answer?.text ?? 'no answer',
    cpuMs: cpuMs(node.pid) - before,
    waitedMs: takeStats.slowestMs,
    residentBytes: residentBytes(node.pid),
  }
}

/** Returns the distinct errors of a response. */
function findErrors(api: Api, version: number, bytes: Uint8Array): { readonly codes: number[]; readonly text: string } {
  const codes = [...new Set(errorCodes(decodeResponse(api, version, bytes).value))]
  return { codes, text: `${bytes.length} bytes with ${codes.map(errorName).join(', ') || 'no error'}` }
}
