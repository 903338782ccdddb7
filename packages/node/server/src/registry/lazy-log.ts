import type { OpenRegistryLog, RegistryLog } from '@millrace/registry-server'

/**
 * Opens the log of a schema registry with the first request that needs it, or on demand. So a node whose registry nobody uses reads no topic and
 * creates none.
 */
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
      // The next request retries, because somebody may have repaired the topic.
      this.opened = null
      throw error
    }))
  }

  async current(): Promise<void> {
    await (await this.open()).current()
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
