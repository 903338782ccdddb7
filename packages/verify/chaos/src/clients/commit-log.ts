import { AsyncLocalStorage } from 'node:async_hooks'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { CommitEvent, DiagnosticsChannels } from '@millrace/client'
import type { ClientContext } from './client-context.ts'

const CHANNEL: keyof DiagnosticsChannels = 'millrace:client:commit'

interface Committing {
  readonly context: ClientContext
  readonly group: string
  /** When the member's pending `commit` call began, or null between calls. */
  invokedUs: number | null
}

/** Runs `commit`, and records the commits that the member sends meanwhile. */
export type RecordCommit = (commit: () => Promise<void>) => Promise<void>

/**
 * Records the offset commits of group members in the history. The client publishes each commit on a diagnostics
 * channel, with the offsets of all assigned partitions. `AsyncLocalStorage` tells which member made the commit.
 */
export class CommitLog implements Disposable {
  private readonly committing = new AsyncLocalStorage<Committing>()

  constructor() {
    subscribe(CHANNEL, this.published)
  }

  /**
   * Runs a member. The async context must cover the consumer's whole life: a commit that waits for an offset renewal is
   * sent in the context of that renewal, not of its caller.
   */
  follow(context: ClientContext, group: string, member: (record: RecordCommit) => Promise<void>): Promise<void> {
    const committing: Committing = { context, group, invokedUs: null }
    return this.committing.run(committing, member, (commit: () => Promise<void>) => {
      committing.invokedUs = context.recorder.nowUs()
      return commit().finally(() => (committing.invokedUs = null))
    })
  }

  [Symbol.dispose](): void {
    unsubscribe(CHANNEL, this.published)
  }

  private readonly published = (message: unknown): void => {
    const committing = this.committing.getStore()
    if (committing === undefined || committing.invokedUs === null) return
    const { context, group, invokedUs } = committing
    const { recorder, names, name: client } = context
    const { offsets, error } = message as CommitEvent
    for (const { topic, partition, offset: from } of offsets) {
      const topicPartition = { topic: names.plain(topic), partition }
      // The commit may have been applied any number of times, because the client retries requests.
      const more = { values: [], group, from, invokedUs, copies: Number.POSITIVE_INFINITY }
      const operation = recorder.begin({ client, kind: 'commit', ...topicPartition, ...more })
      // An error leaves the outcome unknown (`info`). Perhaps only another partition failed, or an earlier attempt
      // succeeded.
      recorder.end(operation, error === null ? 'ok' : 'info')
    }
  }
}
