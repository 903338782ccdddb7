// The non-public names that applications import from `kafkajs/src/`. `scripts/kafkajs-layout.ts` generates the files at
// those paths.
import { murmur2 } from '@millrace/client'
import { defaultSocketFactory, type ISocketFactory } from './sockets.ts'

export { protocolError } from './error-mapping.ts'
export { consoleLogCreator, createLogger } from './logger.ts'

export function createSocketFactory(): ISocketFactory {
  return defaultSocketFactory
}

export function hashKey(key: Buffer | string | number): number {
  return murmur2(Buffer.isBuffer(key) ? key : Buffer.from(String(key)))
}
