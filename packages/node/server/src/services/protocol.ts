// The methods that a node and its service process call on each other. The node owns every socket, so ports, TLS and
// certificate renewal do not depend on the process. The node numbers the streams that it accepts from 1 upwards, and
// the process numbers those that it opens from -1 downwards.
import type { Address, LogFields } from '@millrace/base'
import type { ChangeRecord } from '@millrace/kafka-api'
import type { HelloUser } from '@millrace/rpc'
import type { Acl } from '@millrace/security'
import type { AuthenticationProblem, HttpCaller } from '../http/access.ts'
import type { SerializedError } from './channel.ts'

/** What the supervisor asks of the process. */
export interface RunnerMethods {
  /** Resolves with the reason why the service cannot start, or with null once it runs. */
  start(service: string, settings: unknown): Promise<SerializedError | null>
  /** Resolves when the service has taken the connection. */
  accept(service: string, stream: number, remote: string): Promise<void>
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

/** What the process does with a stream. */
export interface StreamMethods {
  connect(stream: number, to: Address, purpose: Purpose): void
  /** Resolves when the bytes have left the node, or the stream is closed. */
  write(stream: number, bytes: Uint8Array): Promise<void>
  close(stream: number): void
}

/** What a connection to a node carries. A user stands for Kafka's protocol with the permissions of that user. */
export type Purpose = 'kafka' | 'http' | 'console' | HelloUser

export interface LogMethods {
  log(line: {
    readonly level: 'debug' | 'info' | 'warn' | 'error'
    readonly event: string
    readonly fields: LogFields
    readonly errors: Readonly<Record<string, SerializedError>>
  }): void
}

/** What the console and the registry ask of their node, or report to it. */
export interface NodeMethods {
  authenticate(request: HttpCaller): Promise<HelloUser | AuthenticationProblem>
  addressOf(nodeId: number): Address | null
  hasSchemasTopic(): boolean
  aclVersion(): number
  /** Returns a page of this reader's snapshot of the ACLs, which is taken when `from` is 0. An empty page ends it. */
  aclPage(reader: string, from: number): readonly Acl[]
  changed(record: ChangeRecord): void
  registryResponded(status: number): void
  registryFoundBroken(records: BrokenRecords): void
}

/** The records of its topic that a registry cannot use. */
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
  /** How users authenticate. With `other` they have only certificates or tokens. */
  readonly authentication: 'none' | 'password' | 'other'
  readonly hasAuditLog: boolean
}
