import type { OpenRegistryLog, RegistryLog } from '@millrace/registry-server'

/** Opens a schema registry's log on first use, so that an unused registry neither reads nor creates its topic. */
export class LazyLog implements RegistryLog {
  private readonly openNow: OpenRegistryLog
  private listener: Parameters<OpenRegistryLog> | null = null
  private opened: Promise<RegistryLog> | null = null

  constructor(openNow: OpenRegistryLog) {
    this.openNow = openNow
  }

  readonly start: OpenRegistryLog = async (...listener) => {
    this.listener = listener
    return this
  }

  open(): Promise<RegistryLog> {
    if (this.listener === null) return Promise.reject(new Error('the schema registry is not running'))
    return (this.opened ??= this.openNow(...this.listener).catch((error: unknown) => {
      // Forget the failure so that the next request retries, because the topic may be repaired by then.
      this.opened = null
      throw error
    }))
  }

  async current(): Promise<void> {
    await (await this.open()).current()
  }

  async isMirrored(): Promise<boolean> {
    return (await this.open()).isMirrored()
  }

  async write<T>(...decide: Parameters<RegistryLog['write']>): Promise<T> {
    return (await (await this.open()).write(...decide)) as T
  }

  async close(): Promise<void> {
    this.listener = null
    const log = await this.opened?.catch(() => null)
    await log?.close()
  }
}
