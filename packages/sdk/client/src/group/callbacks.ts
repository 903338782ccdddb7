import type { FetchEvent } from '../consumer/fetch-requests.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { RebalanceEvent, Telemetry } from '../telemetry/telemetry.ts'
import type { MembershipEvent } from './membership/membership.ts'
import type { GroupConsumerOptions } from './options.ts'

type CallbackOptions = Pick<
  GroupConsumerOptions,
  'onFetch' | 'onMembership' | 'onRebalance' | 'onRevoke' | 'onRecreated'
>

export interface CallbacksDeps {
  readonly telemetry: Telemetry
  readonly group: string
  readonly fail: (error: unknown) => void
}

/** Calls the application's callbacks. If a callback fails, the consumer stops, and the error is not rethrown. */
export class Callbacks {
  readonly onFetch: ((event: FetchEvent) => void) | undefined
  readonly onMembership: ((event: MembershipEvent) => void) | undefined
  private readonly deps: CallbacksDeps
  private readonly options: CallbackOptions
  private running = 0

  constructor(deps: CallbacksDeps, options: CallbackOptions) {
    const { onFetch, onMembership } = options
    this.deps = deps
    this.options = options
    this.onFetch = onFetch && ((event) => void this.run(() => onFetch(event)))
    this.onMembership = onMembership && ((event) => void this.run(() => onMembership(event)))
  }

  /** Whether any callback is still running. */
  get isRunning(): boolean {
    return this.running > 0
  }

  readonly onRevoke = (revoked: readonly TopicPartition[]): Promise<void> =>
    this.run(() => this.options.onRevoke?.(revoked))

  readonly onRebalance = (event: RebalanceEvent): void => {
    const { telemetry, group } = this.deps
    telemetry.rebalanced({ group, ...event })
    void this.run(() => this.options.onRebalance?.(event))
  }

  onRecreated(partition: TopicPartition): void {
    void this.run(() => this.options.onRecreated?.(partition))
  }

  private async run(callback: () => unknown): Promise<void> {
    this.running++
    try {
      const result = callback()
      if (result !== undefined) await Promise.resolve(result)
    } catch (error) {
      this.deps.fail(error)
    }
    this.running--
  }
}
