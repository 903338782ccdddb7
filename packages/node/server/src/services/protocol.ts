// The methods that a node and its service process call on each other.
//
// The node owns every socket, so ports, TLS and certificate renewal do not depend on the service process. Streams that
// the node accepts have positive IDs, and streams that the service process opens have negative IDs.
import type { Address, LogFields } from '@millrace/base'
import type { ChangeRecord, ScramLogin } from '@millrace/kafka-api'
import type { HelloUser } from '@millrace/rpc'
import type { Acl } from '@millrace/security'
import type { AuthenticationProblem, HttpCaller, HttpUser } from '../http/access.ts'
import type { SerializedError } from './channel.ts'

/** The methods that the supervisor calls on the service process. */
export interface RunnerMethods {
  /** Starts a service. Resolves with null once it is running, or with the error if it cannot start. */
  start(service: string, settings: unknown): Promise<SerializedError | null>
  /** Resolves when the service has taken the connection. */
  accept(service: string, stream: number, remote: string): Promise<void>
  /** Resolves with the response of a service that has no listener. */
  request(service: string, message: unknown): Promise<unknown>
  ping(): void
  stop(): Promise<void>
}

/** The events of a stream, which the node sends to the process. */
export interface StreamEvents {
  opened(stream: number, certificateSubject: string | undefined): void
  /** Resolves when the process is ready for the next chunk. */
  data(stream: number, chunk: Uint8Array): Promise<void> | undefined
  closed(stream: number, why: string): void
}

/** The stream operations that the service process calls on the node. */
export interface StreamMethods {
  connect(stream: number, to: Address, purpose: Purpose): void
  /** Resolves when the bytes have left the node, or the stream is closed. */
  write(stream: number, bytes: Uint8Array): Promise<void>
  close(stream: number): void
}

/**
 * The protocol to use on a connection to a node. A `HelloUser` value selects the Kafka protocol, with that user's
 * permissions.
 */
export type Purpose = 'kafka' | 'http' | 'console' | HelloUser

export interface LogMethods {
  log(line: {
    readonly level: 'debug' | 'info' | 'warn' | 'error'
    readonly event: string
    readonly fields: LogFields
    readonly errors: Readonly<Record<string, SerializedError>>
  }): void
}

/** The methods that the console and the registry call on their node. */
export interface NodeMethods {
  authenticate(request: HttpCaller): Promise<(HelloUser & Pick<HttpUser, 'login'>) | AuthenticationProblem>
  /** Whether the password of a login has since been changed or removed. */
  isRevoked(login: ScramLogin): boolean
  addressOf(nodeId: number): Address | null
  /** The address that a broker advertises for the listener on which the console's users authenticate. */
  clientAddressOf(nodeId: number): Address | null
  hasSchemasTopic(): boolean
  aclVersion(): number
  /**
   * Returns one page of ACLs from this reader's snapshot. A `from` of 0 takes a new snapshot, and an empty page marks
   * the end.
   */
  aclPage(reader: string, from: number): readonly Acl[]
  changed(record: ChangeRecord): void
  registryResponded(status: number): void
  registryFoundBroken(records: BrokenRecords): void
  /** Tells the node that a schema which was valid for a subject may not be any more. */
  schemasRemoved(): void
}

/** The records in the schemas topic that the registry cannot use. */
export interface BrokenRecords {
  readonly count: number
  readonly firstOffset: number
}

/** What the console and the registry know about their node. It does not change while the node runs. */
export interface NodeSettings {
  readonly nodeId: number
  readonly clusterId: string
  readonly peerAddress: Address
  readonly authorizerProperties: ReadonlyMap<string, string>
  readonly hasTls: boolean
  /** How users authenticate. `other` means certificates or tokens only. */
  readonly authentication: 'none' | 'password' | 'other'
  readonly hasAuditLog: boolean
}
