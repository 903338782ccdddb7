/** A system that supports delayed delivery. */
export interface DelayingSystem extends AsyncDisposable {
  readonly name: string
  /** Resolves when the records are durable. */
  schedule(records: readonly { readonly value: string; readonly dueMs: number }[]): Promise<void>
  /** Called with the value of each delivered record. */
  onDelivery: (value: string) => void
  /** Returns the memory that one server uses for pending records. */
  memoryBytes(): Promise<number>
}

export const VALUE_BYTES = 100
