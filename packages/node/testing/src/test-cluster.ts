import type { Disk, ErrorCode, Logger } from '@millrace/base'
import type { Client, ConsumedRecord, Data, GroupDescription, RecordFormats } from '@millrace/client'
import type { Cut, DirectNetwork } from '@millrace/runtime'
import type { Node } from '@millrace/server'
import type { SecurityOptions, TestApplication, TestLogin } from './cluster-security.ts'
import type { ReadOptions, StableOptions, WaitOptions } from './cluster-states.ts'
import type { ImitatedService } from './imitation/services.ts'
import type { Duration } from './test-clock.ts'
import type { TestRecord, TestTopic } from './test-topics.ts'

export interface TestClusterOptions extends SecurityOptions {
  /**
   * The number of nodes. Each node is both a controller and a broker. A three-node cluster survives the loss of one
   * node. Default 1.
   */
  readonly nodes?: number
  /** The topics to create at startup, keyed by name, with their initial records. */
  readonly topics?: Readonly<Record<string, TestTopic>>
  /**
   * The path of a cluster file or directory to apply at startup, as with `millrace apply`. Replication factors are
   * capped at `nodes`, and connectors are skipped. If the file has schemas, the schema registry is started.
   *
   * The file's ACLs are enforced if the `acls` option is set, even to an empty list. Use `login` to connect as the
   * file's users and applications, and `topics` to add records to its topics.
   */
  readonly apply?: string
  /** Settings of every node, with Kafka's names. They override the defaults of a test cluster. */
  readonly properties?: Readonly<Record<string, string>>
  /**
   * Makes the cluster imitate another Kafka service, with that service's API versions, limits and errors. `msk-iam`
   * requires TLS and SASL, so connect with `cluster.connection`.
   */
  readonly imitate?: ImitatedService
  /**
   * The racks to assign to the nodes, round-robin. A consumer with the `rack` option then reads from the replica in its
   * rack.
   */
  readonly racks?: readonly string[]
  /** Whether every node has an HTTP endpoint, with /metrics and /groups. */
  readonly http?: boolean
  /** Whether the cluster has a schema registry, with the Confluent REST API. */
  readonly registry?: boolean
  /** Whether to start the web console, for inspecting the cluster while a test waits. */
  readonly console?: boolean
  /** Whether the cluster has a bucket in memory, so that topics can set `remote.storage.enable`. */
  readonly tieredStorage?: boolean
  /** Creates the logger of a node. By default, log messages are kept in memory. */
  readonly log?: (node: number) => Logger
  /**
   * The timeout of `records`, `leader`, `inSync`, `stable` and `caughtUp`. The default of 4 s is below the 5 s test
   * timeout of Vitest and Jest, so that a test fails with an error that says what it was waiting for.
   */
  readonly timeoutMs?: number
}

/** One endpoint of a connection: a node, or all clients. */
export type Endpoint = number | 'clients'

/** The latency injected into a node. */
export interface Delays {
  /** The milliseconds by which messages from clients and other nodes are delayed. Default 0. */
  readonly networkMs?: number
  /** The milliseconds by which reads and writes of the disk are delayed. Default 0. */
  readonly diskMs?: number
}

/** Which requests of an API to hold. */
export interface HoldOptions {
  /** Holds only the requests of clients with this `client.id`. Default: those of all clients. */
  readonly clientId?: string
}

/** Which requests of an API fail. */
export interface FailureOptions {
  /** Only the requests of clients with this `client.id` fail. Default: those of all clients. */
  readonly clientId?: string
  /** How many requests fail. With `Infinity`, they fail until `release` is called. Default 1. */
  readonly times?: number
}

/** A fault that holds requests, rejects them or loses their responses. */
export interface RequestHold {
  /** Waits until the fault has hit a request. */
  arrived(options?: WaitOptions): Promise<void>
  /** Ends the fault. The held requests are delivered, except those whose connection has closed. */
  release(): void
}

/** A cluster inside this process: the same nodes as in production, on free ports, but with their data in memory. */
export interface TestCluster extends AsyncDisposable {
  /** `host:port` of every node, for any Kafka client. */
  readonly bootstrap: string[]
  /** The CA certificate of the nodes, in PEM format, for the option `tls.ca`; null on a cluster without TLS. */
  readonly ca: string | null
  /**
   * The connection options for the code under test: the addresses and, on a secured cluster, the CA and the
   * credentials. `client` uses the same options.
   */
  readonly connection: TestLogin['connection']
  /** `connection` as Kafka's client settings, for a properties file. */
  readonly clientProperties: TestLogin['clientProperties']
  /**
   * `http://host:port` of every node's HTTP endpoint, or `https://…` on a secured cluster; empty without the option
   * `http`.
   */
  readonly http: readonly string[]
  /**
   * The schema registry's URL (`http://host:port`), or empty without the `registry` option. The registry keeps working
   * when nodes are killed, as long as its `_schemas` topic is available.
   *
   * With the `acls` option, the registry requires a login and enforces the ACLs, so give the registry client a user's
   * `connection`. Without `acls`, the registry requires no login, even if `users` is set.
   */
  readonly registry: string
  /**
   * `http://host:port` of the console; empty without the option `console`. It stays up when nodes are killed, and
   * requires no authentication, even with `users`.
   */
  readonly console: string
  /** A client that is closed together with the cluster. ACLs do not restrict it unless `secured` is set. */
  readonly client: Client
  readonly network: DirectNetwork
  /** The running node with this id; ids begin at 1. Throws if the node is not running. */
  node(id: number): Node
  /** A node's disk, with its files under `/data`. */
  disk(id: number): Disk

  /** Returns the connection details of a user created by `users`, `apply` or `addApplication`. */
  login(user: string): TestLogin
  /**
   * Grants an application's user exactly the ACLs that `aclsFor` returns, creating the user if needed. Resolves with
   * the user's connection options once all running nodes have applied the change. On an unsecured cluster, nothing is
   * created, and the options contain only the addresses.
   */
  addApplication(application: TestApplication): Promise<TestLogin>

  /** Writes records to a topic, optionally with key and value formats. Resolves when all in-sync replicas have them. */
  send<K = Data, V = unknown>(
    topic: string,
    records: readonly TestRecord<NoInfer<V> | null, NoInfer<K>>[],
    formats?: RecordFormats<K, V>,
  ): Promise<void>
  /**
   * All records of a topic, sorted by partition and offset. With `count` it waits until there are at least that many.
   */
  records<K = string, V = string>(topic: string, options?: ReadOptions<K, V>): Promise<ConsumedRecord<K, V>[]>
  /** The node that leads a partition (default 0). Waits until a running node is elected. */
  leader(topic: string, partition?: number, options?: WaitOptions): Promise<number>
  /** Waits until all replicas of a topic are in sync. Without `topic`, it waits for all topics. */
  inSync(topic?: string, options?: WaitOptions): Promise<void>
  /** Waits until a consumer group has finished its rebalance, optionally with the given number of `members`. */
  stable(group: string, options?: StableOptions): Promise<GroupDescription>
  /** Waits until a group has committed every record of its partitions, or a share group has finished all records. */
  caughtUp(group: string, options?: WaitOptions): Promise<void>

  /** Kills a node, like SIGKILL: only the data that it had written remains. */
  kill(id: number): void
  /** Shuts a node down cleanly. It first transfers leadership of its partitions. */
  stop(id: number): Promise<void>
  /**
   * Starts a killed or stopped node with its existing data, or with an empty disk if `wipe` is set. Resolves when the
   * node serves clients and is a voter of the controller quorum. A wiped node needs time to become a voter, and until
   * then the cluster tolerates one fewer node failure.
   */
  start(id: number, how?: { readonly wipe?: boolean }): Promise<void>
  /**
   * Pauses a node, like SIGSTOP or a long GC pause: its connections stay open, but it does nothing. Other nodes replace
   * it after `broker.session.timeout.ms` (9 s).
   */
  pause(id: number): void
  /** Resumes a paused node. It then receives everything that was sent to it. */
  resume(id: number): void
  /**
   * Creates a network partition between two nodes, or between a node and all clients. With `silent` (the default),
   * connections stay open but deliver no data. With `broken`, connections are closed and new ones are refused.
   */
  cut(one: Endpoint, other: Endpoint, how?: Cut): void
  /**
   * Ends the network partition between two endpoints, or all network partitions if called without arguments. Data sent
   * during a `silent` partition is then delivered.
   */
  heal(one?: Endpoint, other?: Endpoint): Promise<void>
  /**
   * Injects latency into a node, replacing any previous delays: `slow(1, 200)` delays incoming network traffic,
   * `slow(1, { diskMs: 50 })` disk operations. `slow(1, 0)` removes the delays.
   */
  slow(id: number, delay: number | Delays): void
  /**
   * Holds the requests of an API, such as `Produce`, `OffsetCommit` or `EndTxn`, before they reach a node. Later
   * requests of the same connection wait behind them. The cluster's own methods, such as `send`, are not affected.
   */
  hold(api: string, options?: HoldOptions): RequestHold
  /**
   * Rejects the next request of an API with an error code, such as `NOT_ENOUGH_REPLICAS`, for all its partitions. The
   * request has no effect. The cluster's own methods are not affected.
   */
  reject(api: string, code: keyof typeof ErrorCode | number, options?: FailureOptions): RequestHold
  /**
   * Applies the next request of an API, and closes its connection instead of sending the response. The cluster's own
   * methods are not affected.
   */
  loseResponse(api: string, options?: FailureOptions): RequestHold
  /** Makes all reads and writes in a directory of a node's disk fail. A node stops when all its `log.dirs` fail. */
  failDisk(id: number, path: string): void
  /**
   * Restores a failed directory; its content is unchanged. A node uses a failed log directory again only after a
   * restart.
   */
  repairDisk(id: number, path: string): void

  /**
   * Advances the clocks and timers of all nodes, for example by `7d`. Resolves when the work that became due, such as
   * retention and scheduled records, is complete.
   *
   * Clients stay on real time, but the timestamps of their new records are shifted to the nodes' clock. If the jump
   * exceeds a group member's session timeout, the member times out and rejoins automatically.
   */
  advance(by: Duration): Promise<void>
  /** The time of the nodes, in milliseconds since 1970. */
  now(): number

  /** Kills all nodes and closes the client. */
  close(): Promise<void>
}
