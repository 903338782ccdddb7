/** A system that delivers records later. */
export interface DelayingSystem extends AsyncDisposable {
  readonly name: string
  /** Resolves when the records are durable. */
  schedule(records: readonly { readonly value: string; readonly dueMs: number }[]): Promise<void>
  /** Called with the value of each delivered record. */
  onDelivery: (value: string) => void
  /** The memory for waiting records on one server. */
  memoryBytes(): Promise<number>
}

export const VALUE_BYTES = 100
