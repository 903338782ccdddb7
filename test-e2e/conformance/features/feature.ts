import type { Mechanism } from '../core/secured-cluster.ts'
import type { TestContext } from '../core/test-context.ts'

/** A tested feature, which is one row of the results table. */
export interface Feature {
  readonly name: string
  /** A description for `--help`. */
  readonly shows: string
  /** Whether only Kafka's command line tools have this feature. */
  readonly toolsOnly?: true
  /** Whether the test also needs a client with the new group protocol. */
  readonly mixesProtocols?: true
  /** Whether the test needs a share consumer. */
  readonly sharesRecords?: true
  /** Whether the test kills brokers. Such tests run one at a time, after all other tests. */
  readonly killsBrokers?: true
  /** The SASL mechanism with which the client must authenticate over TLS. */
  readonly login?: Mechanism
  /** Runs the test. Throws if the behaviour differs from Kafka's. */
  readonly run: (context: TestContext) => Promise<void>
}
