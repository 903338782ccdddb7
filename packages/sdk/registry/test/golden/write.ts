// Encodes the golden values with this package, and prints the bytes for `confluent.py`.
import { formats } from './formats.ts'
import { values } from './schemas.ts'

const written: Record<string, string> = {}
for (const [name, format] of Object.entries(formats(process.argv[2] ?? ''))) {
  const context = { topic: `millrace-${name}`, part: name === 'key' ? 'key' : 'value' } as const
  const value = values[name as keyof typeof values]
  await format.prepareEncode?.(value, context)
  written[name] = Buffer.from(format.encode(value, context)).toString('base64')
}
process.stdout.write(JSON.stringify(written))
