import type { DeadLetter, DeadLetterList, DeadLetterOptions, SendBackOptions, SendBackResult } from './types.ts'

/** Reads dead letter topics and sends their records back. */
export class DeadLetters {
  /** Counts the dead letters of a topic by cause. */
  list(_topic: string, _options: DeadLetterOptions = {}): Promise<DeadLetterList> {
    throw new Error('not implemented')
  }

  /** The dead letters of a topic, in offset order within each partition, up to the end offsets at the start. */
  read(_topic: string, _options: DeadLetterOptions = {}): AsyncGenerator<DeadLetter, void, undefined> {
    throw new Error('not implemented')
  }

  /** Sends dead letters back to their origin, each exactly once. */
  sendBack(_topic: string, _options: SendBackOptions): Promise<SendBackResult> {
    throw new Error('not implemented')
  }
}
