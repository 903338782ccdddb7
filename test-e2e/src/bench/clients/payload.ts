/** Text that compresses about as well as JSON events. */
export function payload(bytes: number): Buffer {
  let text = ''
  for (let at = 0; text.length < bytes; at++) text += `{"id":${(at * 2_654_435_761) % 1_000_003},"state":"shipped"}`
  return Buffer.from(text.slice(0, bytes))
}
