import { getOrInsert } from '@millrace/base'
import type { Schema } from '../schema.ts'

/** Caches derived values by schema and topic. Concurrent callers share one result, and failures are not cached. */
export class SchemaCache<V> {
  private readonly values = new WeakMap<Schema, Map<string, Promise<V>>>()

  load(schema: Schema, topic: string, make: () => Promise<V>): Promise<V> {
    const byTopic = getOrInsert(this.values, schema, () => new Map<string, Promise<V>>())
    return getOrInsert(byTopic, topic, () => {
      const loading = make()
      loading.catch(() => byTopic.delete(topic))
      return loading
    })
  }
}
