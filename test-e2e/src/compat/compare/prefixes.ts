import { groupName, transactionalIdName } from './scene.ts'

/**
 * Generates a unique name prefix for each request sequence. All prefixes have the same length, because some responses
 * depend on name lengths. A prefix is skipped if it yields a name with a negative hash, because Millrace and Kafka map
 * such names to different partitions of the internal topics.
 */
export class Prefixes {
  private readonly run = Date.now().toString(36)
  private count = 0

  next(): string {
    for (;;) {
      const prefix = `${this.run}-${String(this.count++).padStart(6, '0')}-`
      if (javaHash(groupName(prefix)) >= 0 && javaHash(transactionalIdName(prefix)) >= 0) return prefix
    }
  }
}

/** Java's String.hashCode. */
export function javaHash(text: string): number {
  let hash = 0
  for (let at = 0; at < text.length; at++) hash = (Math.imul(hash, 31) + text.charCodeAt(at)) | 0
  return hash
}
