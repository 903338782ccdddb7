// The messages between a broker and the active controller, on one connection that the broker opens: BrokerFrame to the controller,
// ControllerFrame to the broker. Ids have Kafka's text form (22 characters of URL-safe base64).
import { ControllerAddress } from './hello.ts'
import {
  bool,
  bytes,
  enumeration,
  field,
  frame,
  int32,
  optional,
  proto,
  repeated,
  sint32,
  sint64,
  string,
  type TypeOf,
  uint32,
  uint64,
} from './proto-message.ts'

/** The address of a broker for clients. The listener named `PEER` is the address for other nodes. */
export const BrokerListener = proto('BrokerListener', {
  name: field(1, string),
  host: field(2, string),
  port: field(3, uint32),
  securityProtocol: field(4, string),
})
export type BrokerListener = TypeOf<typeof BrokerListener>

export const BrokerFlushMode = enumeration('BrokerFlushMode', ['fsync', 'pagecache'])

export const DamagedPartition = proto('DamagedPartition', {
  topicId: field(1, string),
  partition: field(2, uint32),
  reason: field(3, string),
})

export const QuarantinedPartition = proto('QuarantinedPartition', {
  topicId: field(1, string),
  partition: field(2, uint32),
  reason: field(3, string),
  /** The partition epoch that the broker knows. The controller ignores a report with another epoch, and the broker resends it if it is still true. */
  partitionEpoch: field(4, sint32),
  /**
   * The replica has no log, or an empty one that is not considered complete: as far as the broker knows, nothing was ever written to it.
   */
  blank: field(5, bool),
  /** The replica was quarantined before the current leader epoch began, so it has not led in it. */
  hasNotLed: field(6, bool),
  /** The replica may have acknowledged records in the current leader epoch, and requests a new one, in which those acks are void. */
  revokesAcks: field(7, bool),
})
export type QuarantinedPartition = TypeOf<typeof QuarantinedPartition>

/** A number that a broker increments and writes into a log directory before it reports it. */
export const DirectoryGeneration = proto('DirectoryGeneration', {
  directoryId: field(1, string),
  generation: field(2, uint64),
})
export type DirectoryGeneration = TypeOf<typeof DirectoryGeneration>

/** A log directory, as far as the placement of replicas depends on it. */
export const LogDirReport = proto('LogDirReport', {
  directoryId: field(1, string),
  path: field(2, string),
  freeBytes: field(3, uint64),
  isCordonedInFile: field(4, bool),
})

/** Asks the controller to record the log directory of a replica, and to begin a leader epoch after this one. Resent until one begins. */
export const DirectoryAssignment = proto('DirectoryAssignment', {
  topicId: field(1, string),
  partition: field(2, uint32),
  leaderEpoch: field(3, sint32),
  directoryId: field(4, string),
})
export type DirectoryAssignment = TypeOf<typeof DirectoryAssignment>

/** The log directories of a broker, and its moves between them. Older releases neither send nor read it. */
export const BrokerDisks = proto('BrokerDisks', {
  logDirs: repeated(1, LogDirReport),
  assignments: repeated(2, DirectoryAssignment),
})
export type BrokerDisks = TypeOf<typeof BrokerDisks>

/** The first message of a broker after the hello. */
export const Register = proto('Register', {
  brokerId: field(1, sint32),
  /** New at every start of the process. */
  incarnationId: field(2, string),
  rack: optional(3, string),
  listeners: repeated(4, BrokerListener),
  /** The log directories that are online. */
  directories: repeated(5, string),
  flushMode: field(6, BrokerFlushMode),
  /** The broker epoch before the restart if the broker stopped cleanly, else -1. */
  previousBrokerEpoch: field(7, sint64),
  /** Partitions whose logs lost committed records in recovery, or were quarantined. */
  damaged: repeated(8, DamagedPartition),
  /** The last metadata entry that this broker has applied; -1 requests a snapshot. */
  appliedIndex: field(9, sint64),
  version: field(10, uint32),
  /** The ids of log directories that cannot be used; sixteen zero bytes if an id could not be read. */
  offlineDirectories: repeated(11, string),
  /** Their paths, in the same order. */
  offlinePaths: repeated(12, string),
  /**
   * The generations of the directories that have one. A smaller generation than the controller knows means that the directory was restored from an
   * older copy.
   */
  generations: repeated(13, DirectoryGeneration),
  /** The term of the entry at `appliedIndex`. Null from older releases. */
  appliedTerm: optional(14, sint64),
  /** The CRC-32 of its payload. Null from older releases, and if the broker has it from a snapshot. */
  appliedChecksum: optional(15, uint32),
  /** As far as the broker knows, all lower producer ids were allocated. Null from older releases. */
  nextProducerId: optional(16, sint64),
  /** The bucket and prefix of `remote.log.storage.url`; empty without one. */
  tierLocation: field(17, string),
  disks: optional(20, BrokerDisks),
})
export type Register = TypeOf<typeof Register>

/** Acknowledged records, at offsets [from, to), that this broker has and the leader of `leaderEpoch` lacks. */
export const MissingRecords = proto('MissingRecords', {
  topicId: field(1, string),
  partition: field(2, uint32),
  leaderEpoch: field(3, sint32),
  from: field(4, uint64),
  to: field(5, uint64),
  /** The leader epoch of the last of these records. */
  writtenEpoch: field(6, sint32),
  /** The first epoch after it in the leader's log. */
  nextEpoch: optional(7, sint32),
})
export type MissingRecords = TypeOf<typeof MissingRecords>

/** The clocks of a node, in milliseconds since 1970. */
export const ClockReading = proto('ClockReading', {
  nodeId: field(1, sint32),
  wallMs: field(2, sint64),
  /** The time that a broker has accepted as true. */
  establishedMs: optional(3, sint64),
})
export type ClockReading = TypeOf<typeof ClockReading>

/** The clocks of the brokers and the active controller. */
export const ClusterClocks = proto('ClusterClocks', {
  readings: repeated(1, ClockReading),
  /** The controller still waits for readings, so a majority of these proves nothing. */
  incomplete: field(2, bool),
})
export type ClusterClocks = TypeOf<typeof ClusterClocks>

/** Sent at every heartbeat interval, and at once when something changes. */
export const Heartbeat = proto('Heartbeat', {
  brokerEpoch: field(1, sint64),
  appliedIndex: field(2, sint64),
  wantShutdown: field(3, bool),
  /** The broker asks to stay fenced, because its disk is full or it is still opening its logs. */
  wantFence: field(4, bool),
  offlineDirectories: repeated(5, string),
  /** Resent until another broker is the leader. */
  missingAtLeaders: repeated(6, MissingRecords),
  /** The paths of `offlineDirectories`, in the same order. Older brokers do not send them. */
  offlinePaths: repeated(7, string),
  generations: repeated(8, DirectoryGeneration),
  /** The log directories whose disk is full. */
  fullDirectories: repeated(9, string),
  /** Null from older releases. */
  clock: optional(15, ClockReading),
  disks: optional(12, BrokerDisks),
})
export type Heartbeat = TypeOf<typeof Heartbeat>

export const IsrMember = proto('IsrMember', { brokerId: field(1, sint32), brokerEpoch: field(2, sint64) })
export const AlterPartitionItem = proto('AlterPartitionItem', {
  topicId: field(1, string),
  partition: field(2, uint32),
  requestId: field(3, uint64),
  leaderEpoch: field(4, sint32),
  partitionEpoch: field(5, sint32),
  isr: repeated(6, IsrMember),
  /** The leader offers the partition to these followers, which it cannot reach. `isr` is the current ISR, so older releases change nothing. */
  resignsTo: repeated(7, sint32),
})
export type AlterPartitionItem = TypeOf<typeof AlterPartitionItem>
export const AlterPartitionAnswer = proto('AlterPartitionAnswer', {
  topicId: field(1, string),
  partition: field(2, uint32),
  requestId: field(3, uint64),
  /** A Kafka error code. 0 means that the proposal was applied or equals the current ISR. */
  error: field(4, sint32),
  isr: repeated(5, sint32),
  partitionEpoch: field(6, sint32),
  leaderEpoch: field(7, sint32),
})
export type AlterPartitionAnswer = TypeOf<typeof AlterPartitionAnswer>

/** A leader's request to change the tier head of a partition: see `TierCommit` of the metadata package. */
const TierCommit = proto('TierCommit', {
  topicId: field(1, string),
  partition: field(2, uint32),
  leaderEpoch: field(3, sint32),
  /** Raises the log start offset; a lower value has no effect. */
  startOffset: field(4, sint64),
  /** Replaces the manifest if its version is the head's plus one. */
  next: optional(
    5,
    /** A manifest in remote storage, and what it covers. */
    proto('TierManifest', {
      version: field(1, sint64),
      manifest: optional(2, string),
      endOffset: field(3, sint64),
      lastEpoch: field(4, sint32),
      bytes: field(5, sint64),
      segments: field(6, sint32),
    }),
  ),
})

/** Broker → active controller. */
export const BrokerFrame = frame('BrokerFrame', {
  register: [1, Register],
  heartbeat: [2, Heartbeat],
  /** ISR proposals of a leader, for many partitions at a time. */
  alterPartitions: [
    3,
    proto('AlterPartitions', { brokerEpoch: field(1, sint64), items: repeated(2, AlterPartitionItem) }),
  ],
  /** An admin request of a client for the controller, in Kafka's encoding without the header. */
  forward: [
    4,
    proto('Forward', {
      requestId: field(1, uint64),
      apiKey: field(2, int32),
      apiVersion: field(3, int32),
      clientId: field(4, string),
      principal: field(5, string),
      body: field(6, bytes),
    }),
  ],
  /** Quarantined replicas. They leave the ISR and the ELR. */
  quarantined: [
    5,
    proto('Quarantined', { brokerEpoch: field(1, sint64), partitions: repeated(2, QuarantinedPartition) }),
  ],
  /** Requests a block of producer ids that no other broker gets. */
  allocateProducerIds: [
    6,
    proto('AllocateProducerIds', { requestId: field(1, uint64), brokerEpoch: field(2, sint64) }),
  ],
  /** New tier heads, and the deleted topics whose objects were removed. Only in a cluster with tiered storage. */
  commitTiers: [
    7,
    proto('CommitTiers', {
      requestId: field(1, uint64),
      brokerEpoch: field(2, sint64),
      commits: repeated(3, TierCommit),
      purged: repeated(4, string),
      /** The ID of a claim in the store of this broker. The first one counts. */
      claim: optional(5, string),
      /** The next generation of the bucket. Any other value has no effect. */
      generation: field(6, uint64),
    }),
  ],
})
export type BrokerFrame = ReturnType<typeof BrokerFrame.decode>

/** Active controller → broker; `NotLeader` comes from any other controller. */
export const ControllerFrame = frame('ControllerFrame', {
  /** This node is not the active controller. The message has the leader that it knows (-1: none), and the term. */
  notLeader: [1, proto('NotLeader', { leaderId: field(1, sint32), term: field(2, sint64) })],
  /** The registration is committed: the epoch is the index of its entry. */
  registered: [
    2,
    proto('Registered', { brokerEpoch: field(1, sint64), clusterId: field(2, string), term: field(3, sint64) }),
  ],
  registrationRefused: [
    3,
    proto('RegistrationRefused', {
      /** A Kafka error code. */
      error: field(1, sint32),
      message: field(2, string),
      retriable: field(3, bool),
    }),
  ],
  /** Also sent without a heartbeat, when a broker that is shutting down may stop. */
  heartbeatReply: [
    4,
    proto('HeartbeatReply', {
      brokerEpoch: field(1, sint64),
      error: field(2, sint32),
      fenced: field(3, bool),
      mayShutDown: field(4, bool),
      committedIndex: field(5, sint64),
      /** The current controllers. Empty if the metadata log does not list them. */
      controllers: repeated(6, ControllerAddress),
      /** Null from older releases. */
      clocks: optional(15, ClusterClocks),
      /** Whichever controller is active answers a `DirectoryAssignment`. */
      assignsDirectories: optional(12, bool),
    }),
  ],
  alterReply: [5, proto('AlterReply', { items: repeated(1, AlterPartitionAnswer) })],
  forwardReply: [
    6,
    /**
     * The broker responds to its client when it has applied `index`. If `error` is not 0 there is no body. REQUEST_TIMED_OUT: another controller
     * takes over and may still execute the request. NOT_CONTROLLER: it was not executed, and can be sent to the next controller; with the index
     * -1 it comes from an older release, and may mean either.
     */
    proto('ForwardReply', {
      requestId: field(1, uint64),
      error: field(2, sint32),
      index: field(3, sint64),
      body: field(4, bytes),
    }),
  ],
  /** Committed entries of the metadata log. `payload` is a batch of metadata records, see the metadata package. */
  records: [
    7,
    proto('MetadataRecords', {
      entries: repeated(
        1,
        /** A committed entry of the metadata log. The payload is a batch of metadata records, see the metadata package. */
        proto('MetadataEntry', {
          index: field(1, uint64),
          term: field(2, uint64),
          payload: field(3, bytes),
          /** `payload` is a Zstandard frame. Since protocol 8. */
          compressed: field(4, bool),
        }),
      ),
      /** The index of the last committed entry. */
      committedIndex: field(2, sint64),
      /**
       * The brokers that lost their connection to the controller and are not fenced. Null: no change, or the controller does not send them.
       */
      lost: optional(3, proto('LostBrokers', { brokers: repeated(1, sint32) })),
    }),
  ],
  /** A snapshot of the metadata at `index`, in chunks, which replaces all metadata. */
  snapshot: [
    8,
    proto('MetadataSnapshot', {
      index: field(1, uint64),
      term: field(2, uint64),
      data: field(3, bytes),
      /** Marks the last chunk. */
      last: field(4, bool),
      /** `data` is a Zstandard frame. Since protocol 8. */
      compressed: field(5, bool),
    }),
  ],
  producerIds: [
    9,
    proto('ProducerIdBlock', {
      requestId: field(1, uint64),
      error: field(2, sint32),
      first: field(3, sint64),
      count: field(4, int32),
    }),
  ],
  /** The error codes of the commits, then those of the purged topics. The metadata has the changes at `index`. */
  tiersReply: [
    10,
    proto('TiersReply', { requestId: field(1, uint64), errors: repeated(2, sint32), index: field(3, sint64) }),
  ],
})
export type ControllerFrame = ReturnType<typeof ControllerFrame.decode>
