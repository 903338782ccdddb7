// The first message of every connection between nodes, in both directions.
import {
  enumeration,
  field,
  optional,
  proto,
  sint32,
  sint64,
  string,
  type TypeOf,
  repeated,
  bool,
  int32,
  uint32,
} from './proto-message.ts'

/**
 * The version of the protocol between nodes. Both sides use the lower one. It is also the newest metadata level that
 * this release supports: `levels.ts` of the metadata package lists what each one adds.
 */
export const PROTOCOL_VERSION = 9
export const OLDEST_PROTOCOL_VERSION = 1

/** The purpose of a connection between nodes. */
export const Purpose = enumeration('Purpose', [
  'raft',
  'snapshot',
  'broker',
  'replication',
  'offsets',
  'requests',
  'kafka',
  /** As `kafka`, with the permissions of a user. Releases that cannot restrict them reject this purpose. */
  'kafkaUser',
  /** An HTTP byte stream. */
  'http',
  /** An HTTP byte stream to the console, with a request of a browser whose session is on that node. */
  'console',
])
export type Purpose = TypeOf<typeof Purpose>

export const HelloVoter = proto('HelloVoter', { id: field(1, int32), directoryId: field(2, string) })

/** An entry of the metadata log. */
export const HelloPosition = proto('HelloPosition', { index: field(1, sint64), term: field(2, sint64) })

/** Where other nodes reach a controller. */
export const ControllerAddress = proto('ControllerAddress', {
  id: field(1, int32),
  host: field(2, string),
  port: field(3, uint32),
})
export type ControllerAddress = TypeOf<typeof ControllerAddress>

/** A user on whose behalf a node acts. */
export const HelloUser = proto('HelloUser', {
  /** Null if the user is not authenticated. */
  name: optional(1, string),
  /** The IP address. */
  host: field(2, string),
})
export type HelloUser = TypeOf<typeof HelloUser>

/** The cluster id and the incarnation are checked before any other message is handled. */
export const Hello = proto('Hello', {
  purpose: field(1, Purpose),
  /** Empty if the node does not belong to a cluster yet. */
  clusterId: field(2, string),
  nodeId: field(3, sint32),
  /** The id of the metadata directory for `raft`; for other purposes an id of the process. */
  incarnationId: field(4, string),
  /** -1 if the node is not a registered broker. */
  brokerEpoch: field(5, sint64),
  /** The sender's `PROTOCOL_VERSION`. Both sides use the lower one. */
  version: field(6, int32),
  /** raft: this node does not belong to a cluster yet. */
  blank: field(7, bool),
  /** raft: the voters that this node knows; empty if `blank`. */
  voters: repeated(8, HelloVoter),
  /** raft and broker: the leader and the term that this node knows. Between brokers: the sender's controller, or -1; null from older releases. */
  leaderId: optional(9, sint32),
  term: field(10, sint64),
  /** raft: where other nodes reach this one. Null from releases whose controllers cannot be changed while they run. */
  address: optional(11, ControllerAddress),
  /** raft and broker: the controllers that this node knows. */
  controllers: repeated(12, ControllerAddress),
  /** raft: distinguishes processes with the same directory id. Null from older releases. */
  processId: optional(13, string),
  /** kafkaUser: on whose behalf the node opens the connection. */
  user: optional(14, HelloUser),
  /** raft: an entry of the log at which `voters` are in effect. Null from older releases, and if `blank`. */
  votersAt: optional(15, HelloPosition),
  /**
   * requests: the stream is to be relayed to this broker. A relay echoes it in its response; older releases do not. The first frame in each
   * direction is then the Hello of that end.
   */
  relayTo: optional(16, sint32),
})
export type Hello = TypeOf<typeof Hello>
