/** Values that are loaded once. Callers that come while one is loading wait for the same promise, and a failure is not kept. */
export class Loaded<K, V> {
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
    // An error that no caller waits for any more would end the process.
    started.catch(() => {})
    this.loading.set(key, started)
    return started
  }
}
