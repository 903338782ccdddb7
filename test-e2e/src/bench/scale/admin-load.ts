import { ErrorCode, errorName } from '@millrace/base'
import { decode, encodeToBytes } from '@millrace/codec'
import { CreateTopicsApi, DeleteTopicsApi } from '@millrace/protocol'
import type { Cluster } from './cluster.ts'
import type { StubBroker } from './stub-broker.ts'

const PARTITIONS = 3
const CLIENTS = 10
const TIMEOUT_MS = 30_000

/**
 * Clients that each create a topic, delete it and create it again, one request at a time, until all topics are done.
 */
export class AdminLoad {
  longestUs = 0
  readonly errors: string[] = []
  readonly #cluster: Cluster
  readonly #names: string[]
  #working = 0
  #turn = 0

  constructor(cluster: Cluster, topics: number) {
    this.#cluster = cluster
    this.#names = Array.from({ length: topics }, (_, at) => `new-${at}`)
    for (; this.#working < CLIENTS; this.#working++) cluster.simulation.at(0, () => this.#nextTopic())
  }

  get isDone(): boolean {
    return this.#working === 0
  }

  #nextTopic(): void {
    const name = this.#names.pop()
    if (name === undefined) return void this.#working--
    this.#create(name, () => this.#delete(name, () => this.#create(name, () => this.#nextTopic())))
  }

  #create(name: string, then: () => void): void {
    const topics = [{ name, numPartitions: PARTITIONS, replicationFactor: 3, assignments: [], configs: [] }]
    const body = encodeToBytes(CreateTopicsApi.request, 7, { topics, timeoutMs: TIMEOUT_MS, validateOnly: false })
    const errorOf = (response: Uint8Array) => decode(CreateTopicsApi.response, 7, response).topics[0]?.errorCode
    this.#send({ apiKey: 19, apiVersion: 7, body }, errorOf, then)
  }

  #delete(name: string, then: () => void): void {
    const body = encodeToBytes(DeleteTopicsApi.request, 5, { topics: [], topicNames: [name], timeoutMs: TIMEOUT_MS })
    const errorOf = (response: Uint8Array) => decode(DeleteTopicsApi.response, 5, response).responses[0]?.errorCode
    this.#send({ apiKey: 20, apiVersion: 5, body }, errorOf, then)
  }

  #send(
    request: Parameters<StubBroker['forward']>[0],
    errorOf: (response: Uint8Array) => number | undefined,
    then: () => void,
  ): void {
    const cluster = this.#cluster
    const sentUs = cluster.nowUs
    const usable = cluster.brokers.filter(
      (candidate) => candidate.state === 'running' && candidate.isServing && candidate.isConnected,
    )
    const broker = (usable[this.#turn++ % usable.length] ?? cluster.brokers[0]) as StubBroker
    broker.forward(request, (response) => {
      this.longestUs = Math.max(this.longestUs, cluster.nowUs - sentUs)
      const error = response === null ? ErrorCode.REQUEST_TIMED_OUT : (errorOf(response) ?? -1)
      if (error !== ErrorCode.NONE) this.errors.push(errorName(error))
      cluster.simulation.at(cluster.nowUs, then)
    })
  }
}
