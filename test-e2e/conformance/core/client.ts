import type { Adapter } from './adapter.ts'
import type { Login } from './secured-cluster.ts'
import type { Limitations, ToolRunner } from './test-context.ts'

/** An installed client. */
export interface ReadyClient {
  /** Starts the client. If `login` is given, it connects over TLS. */
  start(bootstrap: string, login?: Login): Adapter
  /** Runs Kafka's command line tools. Undefined when any other client is under test. */
  readonly tool?: (bootstrap: string) => ToolRunner
}

/** A client under test, which is one column of the results table. */
export interface ClientSpec {
  readonly name: string
  /** The exact version of the client, and of any underlying library. */
  readonly version: string
  readonly limitations: Limitations
  /** Features that this client does not support, with the reasons. */
  readonly unsupported: Readonly<Record<string, string>>
  /**
   * Whether the adapter has a share consumer in addition to the regular clients (`also`) or instead of them (`only`).
   */
  readonly shareGroups?: 'also' | 'only'
  /** Installs the client if necessary. Returns a message if that is impossible. */
  install(): Promise<ReadyClient | string>
}
