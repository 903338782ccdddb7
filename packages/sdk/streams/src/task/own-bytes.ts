/** A view may keep this many bytes of its buffer alive beyond twice its own length. */
const SLACK_BYTES = 64

/**
 * Returns an equal value that refers to no large buffer. Raw keys, values and headers are views into a fetched batch,
 * so a cache of small values could otherwise keep a whole batch in memory for each.
 *
 * `size` is the length of the encoded value. It limits the number of objects visited, in case they form a cycle.
 */
export function withOwnBytes<T>(value: T, size: number): T {
  return typeof value === 'object' && value !== null ? (detach(value, { left: size + SLACK_BYTES }, 0) as T) : value
}

const MAX_DEPTH = 32

function detach(value: object, budget: { left: number }, depth: number): object {
  if (ArrayBuffer.isView(value)) return copyOfView(value)
  if (budget.left-- < 0 || depth > MAX_DEPTH) return value
  let own = value
  if (Array.isArray(value))
    for (let at = 0; at < value.length; at++) {
      const part: unknown = value[at]
      const copy = typeof part === 'object' && part !== null ? detach(part, budget, depth + 1) : undefined
      if (copy !== undefined && copy !== part) Reflect.set((own = own === value ? [...value] : own), at, copy)
    }
  else
    for (const name in value) {
      const part = (value as Record<string, unknown>)[name]
      const copy = typeof part === 'object' && part !== null ? detach(part, budget, depth + 1) : undefined
      if (copy === undefined || copy === part) continue
      // An instance of a class cannot be copied, so its field is replaced.
      if (own === value && value.constructor === Object) own = { ...value }
      Reflect.set(own, name, copy)
    }
  return own
}

function copyOfView(view: ArrayBufferView): ArrayBufferView {
  const { buffer, byteOffset, byteLength } = view
  if (buffer.byteLength <= 2 * byteLength + SLACK_BYTES) return view
  const own = buffer.slice(byteOffset, byteOffset + byteLength)
  return Buffer.isBuffer(view) ? Buffer.from(own) : (Reflect.construct(view.constructor, [own]) as ArrayBufferView)
}
