// Sends the requests in `requests.ts` under each ACL set in `rules.ts`, to Millrace or Apache Kafka. The clients do not
// authenticate, so the ACLs tell them apart by host: each ACL set has one client with its own IP address. All clients
// run concurrently.
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { ZERO_UUID } from '@millrace/base'
import {
  type Api,
  CreateAclsApi,
  CreateTopicsApi,
  decodeResponse,
  DescribeAclsApi,
  encodeRequest,
  FindCoordinatorApi,
  InitProducerIdApi,
  MetadataApi,
  OffsetCommitApi,
} from '@millrace/protocol'
import { PATTERN_CODES, PERMISSION_CODES } from '@millrace/security'
import { normalForm } from './normal-form.ts'
import {
  type AccessRequest,
  DELETION,
  DOOMED_TOPIC,
  GROUP,
  OTHER_TOPIC,
  REQUESTS,
  TOPIC,
  TRANSACTIONAL_ID,
} from './requests.ts'
import { EVERYTHING, RULE_SETS, type RuleSet } from './rules.ts'
import { eventually } from '../eventually.ts'

/**
 * The node's settings for this test. A resource that has no ACLs is open to everyone, so that the `Operator` client can
 * do the initial setup.
 */
export const PROPERTIES = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
  'auto.create.topics.enable': 'false',
}

const OPERATOR = '127.0.0.1'
const PRINCIPAL = 'User:ANONYMOUS'
const METADATA = {
  allowAutoTopicCreation: false,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: false,
}

/** The response timeout, generous enough for a busy machine. */
const ANSWER_MS = 120_000

/** A connection with one request in flight at a time. */
export class Peer {
  private readonly socket: Socket
  private answered: (answer: Buffer | null) => void = () => {}
  private received: Buffer = Buffer.alloc(0)
  private next = 1

  private constructor(socket: Socket) {
    this.socket = socket
    socket.on('data', (chunk: Buffer) => this.data(chunk))
    socket.on('error', () => {})
    socket.on('close', () => this.answered(null))
  }

  static async open(port: number, localAddress: string): Promise<Peer> {
    const socket = connect({ port, host: '127.0.0.1', localAddress, noDelay: true })
    await once(socket, 'connect')
    return new Peer(socket)
  }

  async ask<Q, R>(api: Api<Q, R>, version: number, request: Q): Promise<R> {
    const late = setTimeout(() => this.socket.destroy(), ANSWER_MS)
    const answer = await new Promise<Buffer | null>((resolve) => {
      this.answered = resolve
      if (this.socket.closed) resolve(null)
      else this.socket.write(Buffer.concat(encodeRequest(api as Api<Q>, version, this.next++, 'matrix', request)))
    })
    clearTimeout(late)
    if (answer === null) throw new Error(`the connection was closed without an answer to ${api.name} ${version}`)
    return decodeResponse(api, version, answer).value
  }

  close(): void {
    this.socket.destroy()
  }

  private data(chunk: Buffer): void {
    this.received = Buffer.concat([this.received, chunk])
    if (this.received.length < 4 || this.received.length < 4 + this.received.readInt32BE(0)) return
    const answer = this.received.subarray(4)
    this.received = Buffer.alloc(0)
    this.answered(answer)
  }
}

/** A client with its own ACLs. */
interface Client {
  readonly peer: Peer
  readonly host: string
  readonly rules: RuleSet
  readonly answers: Map<string, string>
}

/** Prepares the ACLs and the state of the cluster for the clients. */
class Operator {
  private readonly peer: Peer

  constructor(peer: Peer) {
    this.peer = peer
  }

  async begin(clients: readonly Client[]): Promise<void> {
    await this.create([{ host: OPERATOR, rules: { name: 'the operator', acls: EVERYTHING } }, ...clients])
    const producer = { transactionalId: TRANSACTIONAL_ID, transactionTimeoutMs: 10_000, producerId: -1 }
    // The first request for a coordinator creates its topic.
    await this.peer.ask(FindCoordinatorApi, 4, { key: '', keyType: 0, coordinatorKeys: [GROUP] })
    await this.peer.ask(FindCoordinatorApi, 4, { key: '', keyType: 1, coordinatorKeys: [TRANSACTIONAL_ID] })
    await eventually('there is a transactional id', async () => {
      return (await this.peer.ask(InitProducerIdApi, 4, { ...producer, producerEpoch: -1 })).errorCode === 0
    })
  }

  /** Recreates whatever the allowed requests have deleted. */
  async restore(): Promise<void> {
    const names = [TOPIC, OTHER_TOPIC, DOOMED_TOPIC]
    const topics = names.map((name) => ({
      name,
      numPartitions: 1,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    }))
    await this.peer.ask(CreateTopicsApi, 7, { topics, timeoutMs: 10_000, validateOnly: false })
    await eventually('the topics have leaders', async () => {
      const requested = names.map((name) => ({ name, topicId: ZERO_UUID }))
      const answer = await this.peer.ask(MetadataApi, 9, { ...METADATA, topics: requested })
      return answer.topics.every((topic) => topic.errorCode === 0 && topic.partitions[0]?.errorCode === 0)
    })
    const partition = { partitionIndex: 0, committedOffset: 0, committedLeaderEpoch: -1, committedMetadata: '' }
    const commit = {
      groupId: GROUP,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      groupInstanceId: null,
      retentionTimeMs: -1,
      topics: [TOPIC, OTHER_TOPIC].map((name) => ({ name, topicId: ZERO_UUID, partitions: [partition] })),
    }
    await eventually('the offsets are committed', async () => {
      const answer = await this.peer.ask(OffsetCommitApi, 8, commit)
      return answer.topics.every(({ partitions }) => partitions.every(({ errorCode }) => errorCode === 0))
    })
  }

  private async create(clients: readonly Pick<Client, 'host' | 'rules'>[]): Promise<void> {
    const creations = clients.flatMap(({ host, rules }) =>
      rules.acls.map(({ pattern, permission, ...rest }) => ({
        ...rest,
        resourcePatternType: PATTERN_CODES[pattern],
        permissionType: PERMISSION_CODES[permission],
        principal: PRINCIPAL,
        host,
      })),
    )
    const { results } = await this.peer.ask(CreateAclsApi, 3, { creations })
    const failed = results.find(({ errorCode }) => errorCode !== 0)
    if (failed !== undefined) throw new Error(`a rule was not created: ${failed.errorMessage}`)
    await eventually('the rules are known', async () => {
      const { resources } = await this.peer.ask(DescribeAclsApi, 3, ALL_RULES)
      return resources.reduce((sum, resource) => sum + resource.acls.length, 0) === creations.length
    })
  }
}

const ALL_RULES = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: PRINCIPAL,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
}

/** The authorization outcome of each request, by ACL set and request. */
export type Answers = ReadonlyMap<string, ReadonlyMap<string, string>>

export interface MatrixOptions {
  readonly ruleSets?: readonly RuleSet[]
  /** Called after each response. */
  readonly answered?: () => void
}

/** Sends all requests to the node at this port under each ACL set, and collects the outcomes. */
export async function answersOf(port: number, options: MatrixOptions = {}): Promise<Answers> {
  const { ruleSets = RULE_SETS, answered = () => {} } = options
  const operator = await Peer.open(port, OPERATOR)
  const clients = await Promise.all(
    ruleSets.map(async (rules, at): Promise<Client> => {
      const host = `127.0.1.${at + 1}`
      return { peer: await Peer.open(port, host), host, rules, answers: new Map() }
    }),
  )
  const ask = async ({ peer, answers }: Client, { name, api, version, request }: AccessRequest): Promise<void> => {
    answers.set(name, normalForm(await peer.ask(api, version, request)))
    answered()
  }
  try {
    await prepareAndAsk(new Operator(operator), clients, ask)
    return new Map(clients.map(({ rules, answers }) => [rules.name, answers]))
  } finally {
    for (const { peer } of [{ peer: operator }, ...clients]) peer.close()
  }
}

async function prepareAndAsk(
  operator: Operator,
  clients: readonly Client[],
  ask: (client: Client, request: AccessRequest) => Promise<void>,
): Promise<void> {
  await operator.begin(clients)
  await operator.restore()
  await Promise.all(
    clients.map(async (client) => {
      for (const request of REQUESTS) if (request !== DELETION) await ask(client, request)
    }),
  )
  // Let the clients attempt the deletion one at a time, so that the topic can be recreated before each attempt.
  for (const client of clients) {
    await operator.restore()
    await ask(client, DELETION)
  }
}

/** Formats the report. For each request, it lists the distinct outcomes, and which ACL sets led to each outcome. */
export function report(answers: Answers): string {
  const lines: string[] = []
  for (const { name } of REQUESTS) {
    const byAnswer = [...Map.groupBy(answers, ([, ofRules]) => ofRules.get(name) ?? '')]
    const max = Math.max(...byAnswer.map(([, ruleSets]) => ruleSets.length))
    const usual = byAnswer.find(([, ruleSets]) => ruleSets.length === max)?.[0]
    lines.push(name)
    for (const [answer, ruleSets] of byAnswer) {
      lines.push(`  ${answer === '' ? 'nothing denied' : answer}`)
      lines.push(`    ${answer === usual ? 'all others' : ruleSets.map(([rules]) => rules).join(', ')}`)
    }
  }
  return `${lines.join('\n')}\n`
}
