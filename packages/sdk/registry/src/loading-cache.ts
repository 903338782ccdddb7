/** A cache of values that are loaded once. Concurrent callers share one promise, and failures are not cached. */
export class LoadingCache<K, V> {
  private readonly values = new Map<K, V>()
  private readonly loading = new Map<K, Promise<V>>()

  get(key: K): V | undefined {
    return this.values.get(key)
  }

  load(key: K, loader: () => Promise<V>): Promise<V> {
    const value = this.values.get(key)
    if (value !== undefined) return Promise.resolve(value)
    const running = this.loading.get(key)
    if (running !== undefined) return running
    const started = Promise.resolve()
      .then(loader)
      .then((loaded) => {
        this.values.set(key, loaded)
        return loaded
      })
      .finally(() => this.loading.delete(key))
    // Callers may never await this promise, and an unhandled rejection would terminate the process.
    started.catch(() => {})
    this.loading.set(key, started)
    return started
  }
}
