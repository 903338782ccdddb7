import { AsyncLocalStorage } from 'node:async_hooks'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { CommitEvent, DiagnosticsChannels } from '@millrace/client'
import type { Role } from './role.ts'

const CHANNEL: keyof DiagnosticsChannels = 'millrace:client:commit'

interface Committing {
  readonly role: Role
  readonly group: string
  readonly invokedUs: number
}

/**
 * Adds the offset commits of group members to the history. The client publishes what it actually sent: the offsets of all partitions assigned to the member.
 * The asynchronous context identifies the member.
 */
export class CommitLog implements Disposable {
  private readonly committing = new AsyncLocalStorage<Committing>()

  constructor() {
    subscribe(CHANNEL, this.published)
  }

  /** Runs a function that commits offsets. */
  async follow(role: Role, group: string, commit: () => Promise<void>): Promise<void> {
    await this.committing.run({ role, group, invokedUs: role.recorder.nowUs() }, commit)
  }

  [Symbol.dispose](): void {
    unsubscribe(CHANNEL, this.published)
  }

  private readonly published = (message: unknown): void => {
    const committing = this.committing.getStore()
    if (committing === undefined) return
    const { role, group, invokedUs } = committing
    const { recorder, names, name: client } = role
    const { offsets, error } = message as CommitEvent
    for (const { topic, partition, offset: from } of offsets) {
      const place = { topic: names.plain(topic), partition }
      // The client may have retried the request.
      const more = { values: [], group, from, invokedUs, copies: Number.POSITIVE_INFINITY }
      const operation = recorder.begin({ client, kind: 'commit', ...place, ...more })
      // The error may be that of another partition, or of a retried request, so the outcome is unknown.
      recorder.end(operation, error === null ? 'ok' : 'info')
    }
  }
}
