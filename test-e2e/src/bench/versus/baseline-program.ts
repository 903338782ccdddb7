// The baseline program does only the work that no broker can avoid: read a request, check its batches, write them once, send them to the other nodes, and
// respond. It has no topics, offsets or recovery. The difference from it shows what the rest of a broker costs.
import { closeSync, fdatasyncSync, openSync, readFileSync, writeSync, writev } from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
import { dirname, join } from 'node:path'
import {
  ApiVersionsApi,
  type Api,
  decodeRequest,
  DescribeClusterApi,
  encodeResponse,
  InitProducerIdApi,
  MetadataApi,
  type MetadataRequest,
  ProduceApi,
  type ProduceRequest,
} from '@millrace/protocol'
import { crcMatches } from '@millrace/records'
import { USUAL_PARTITIONS } from './loads.ts'

const UNSUPPORTED_VERSION = 35
const FILE_BYTES = 256 << 20

/** The maximum number of buffers for `writev`. */
const MAX_PIECES = 1_024
const SYNCHRONOUS = 'rs+'

interface Written {
  readonly pieces: readonly Uint8Array[]
  readonly done: () => void
}

/** A file of fixed size that is written from its beginning again when it is full. One write is under way at a time, with all that came meanwhile. */
class Store {
  private readonly fd: number
  private position = 0
  private waiting: Written[] = []
  private isWriting = false

  constructor(path: string, isDurable: boolean) {
    const fd = openSync(path, 'w')
    const zeros = Buffer.alloc(1 << 20)
    for (let at = 0; at < FILE_BYTES; at += zeros.length) writeSync(fd, zeros, 0, zeros.length, at)
    fdatasyncSync(fd)
    closeSync(fd)
    this.fd = openSync(path, isDurable ? SYNCHRONOUS : 'r+')
  }

  write(pieces: readonly Uint8Array[], done: () => void): void {
    this.waiting.push({ pieces, done })
    if (!this.isWriting) this.writeAll()
  }

  private writeAll(): void {
    const pieces: Uint8Array[] = []
    let count = 0
    while (count < this.waiting.length && pieces.length < MAX_PIECES)
      pieces.push(...(this.waiting[count++] as Written).pieces)
    const group = this.waiting.splice(0, count)
    const bytes = pieces.reduce((sum, { length }) => sum + length, 0)
    if (this.position + bytes > FILE_BYTES) this.position = 0
    this.isWriting = true
    writev(this.fd, pieces, this.position, (error) => {
      if (error) throw error
      this.isWriting = false
      if (this.waiting.length > 0) this.writeAll()
      for (const { done } of group) done()
    })
    this.position += bytes
  }
}

/** Calls `frame` for each message of a socket. Each has its length before it. */
function frames(socket: Socket, frame: (body: Buffer) => void): void {
  const head = Buffer.alloc(4)
  let headBytes = 0
  let body = Buffer.alloc(0)
  let filled = 0
  socket.on('data', (chunk: Buffer) => {
    for (let at = 0; at < chunk.length;) {
      if (headBytes < head.length) {
        const taken = chunk.copy(head, headBytes, at)
        headBytes += taken
        at += taken
        if (headBytes < head.length) return
        body = Buffer.allocUnsafeSlow(head.readInt32BE(0))
        filled = 0
      }
      const taken = chunk.copy(body, filled, at)
      filled += taken
      at += taken
      if (filled < body.length) return
      headBytes = 0
      frame(body)
    }
  })
}

/** Sends copies to another node, which acknowledges each with one byte. */
class Follower {
  private readonly port: number
  private readonly waiting: (() => void)[] = []
  private socket: Socket | null = null

  constructor(port: number) {
    this.port = port
  }

  send(pieces: readonly Uint8Array[], done: () => void): void {
    const socket = (this.socket ??= this.connected())
    const head = Buffer.alloc(4)
    head.writeInt32BE(pieces.reduce((sum, { length }) => sum + length, 0))
    this.waiting.push(done)
    socket.cork()
    socket.write(head)
    for (const piece of pieces) socket.write(piece)
    socket.uncork()
  }

  private connected(): Socket {
    const socket = connect(this.port, '127.0.0.1').setNoDelay(true)
    socket.on('data', (answers: Buffer) => {
      for (const done of this.waiting.splice(0, answers.length)) done()
    })
    return socket
  }
}

interface Node {
  readonly id: number
  readonly port: number
  readonly peerPort: number
}

type Settings = ReadonlyMap<string, string>

function readSettings(file: string): Settings {
  const lines = readFileSync(file, 'utf8').split('\n')
  return new Map(lines.map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)] as const))
}

function nodeOf(settings: Settings): Node {
  const [port = 0, peerPort = 0] = Array.from(settings.get('listeners')?.matchAll(/:(\d+)/g) ?? [], ([, text]) =>
    Number(text),
  )
  return { id: Number(settings.get('node.id')), port, peerPort }
}

const configFile = process.argv[2] ?? ''
const settings = readSettings(configFile)
const own = nodeOf(settings)
/** The files of all nodes are in one directory. */
const nodes = (settings.get('controller.quorum.voters') ?? '')
  .split(',')
  .map((voter) => nodeOf(readSettings(join(dirname(configFile), `n${voter.split('@')[0]}.properties`))))
const followers = nodes.filter(({ id }) => id !== own.id).map(({ peerPort }) => new Follower(peerPort))
const store = new Store(join(dirname(configFile), `n${own.id}`, 'limit.log'), settings.get('flush.mode') === 'fsync')
let offset = 0

function metadata({ topics }: MetadataRequest): object {
  return {
    throttleTimeMs: 0,
    brokers: nodes.map(({ id, port: at }) => ({ nodeId: id, host: '127.0.0.1', port: at, rack: null })),
    clusterId: 'limit',
    controllerId: 1,
    topics: (topics ?? []).map(({ name }) => ({
      errorCode: 0,
      name,
      topicId: Buffer.from('the-only-topic!!').toString('base64url'),
      isInternal: false,
      partitions: Array.from({ length: USUAL_PARTITIONS }, (_, partitionIndex) => ({
        errorCode: 0,
        partitionIndex,
        leaderId: nodes[partitionIndex % nodes.length]?.id,
        leaderEpoch: 0,
        replicaNodes: nodes.map(({ id }) => id),
        isrNodes: nodes.map(({ id }) => id),
        offlineReplicas: [],
      })),
      topicAuthorizedOperations: -2147483648,
    })),
    clusterAuthorizedOperations: -2147483648,
    errorCode: 0,
  }
}

const SERVED: readonly Api[] = [ApiVersionsApi, MetadataApi, InitProducerIdApi, DescribeClusterApi, ProduceApi]

function described(api: Api, request: unknown): object {
  if (api.key === MetadataApi.key) return metadata(request as MetadataRequest)
  if (api.key === InitProducerIdApi.key) return { throttleTimeMs: 0, errorCode: 0, producerId: 1, producerEpoch: 0 }
  if (api.key === DescribeClusterApi.key)
    return {
      throttleTimeMs: 0,
      errorCode: 0,
      errorMessage: null,
      endpointType: 1,
      clusterId: 'limit',
      controllerId: 1,
      brokers: nodes.map(({ id, port: at }) => ({
        brokerId: id,
        host: '127.0.0.1',
        port: at,
        rack: null,
        isFenced: false,
      })),
      clusterAuthorizedOperations: -2147483648,
    }
  return {
    errorCode: 0,
    apiKeys: SERVED.map(({ key, advertised: [minVersion, maxVersion] }) => ({ apiKey: key, minVersion, maxVersion })),
    throttleTimeMs: 0,
    supportedFeatures: [],
    finalizedFeaturesEpoch: -1,
    finalizedFeatures: [],
    zkMigrationReady: false,
  }
}

function produce({ topicData }: ProduceRequest, answer: (response: object) => void): void {
  const pieces: Uint8Array[] = []
  const responses = topicData.map(({ name, topicId, partitionData }) => ({
    name,
    topicId,
    partitionResponses: partitionData.map(({ index, records }) => {
      if (records === null || !crcMatches(records, 0)) throw new Error('a damaged batch')
      pieces.push(records)
      return {
        index,
        errorCode: 0,
        baseOffset: offset++,
        logAppendTimeMs: -1,
        logStartOffset: 0,
        recordErrors: [],
        errorMessage: null,
        currentLeader: { leaderId: -1, leaderEpoch: -1 },
      }
    }),
  }))
  let missing = 1 + followers.length
  const copied = (): void => {
    if (--missing === 0) answer({ responses, throttleTimeMs: 0, nodeEndpoints: [] })
  }
  store.write(pieces, copied)
  for (const follower of followers) follower.send(pieces, copied)
}

createServer((socket) => {
  socket.setNoDelay(true).on('error', () => undefined)
  frames(socket, (frame) => {
    const { header, value } = decodeRequest(frame)
    const { api, apiVersion, correlationId } = header
    const answer = (response: object, version = apiVersion): void => {
      socket.cork()
      for (const piece of encodeResponse(api, version, correlationId, response)) socket.write(piece)
      socket.uncork()
    }
    if (api.key === ProduceApi.key) produce(value as ProduceRequest, answer)
    // A newer client learns from this error which version of ApiVersions to use.
    else if (apiVersion > api.advertised[1]) answer({ ...described(api, value), errorCode: UNSUPPORTED_VERSION }, 0)
    else answer(described(api, value))
  })
}).listen(own.port, '127.0.0.1')

createServer((socket) => {
  socket.setNoDelay(true).on('error', () => undefined)
  frames(socket, (frame) => store.write([frame], () => socket.write('1')))
}).listen(own.peerPort, '127.0.0.1')

process.on('disconnect', () => process.exit())
