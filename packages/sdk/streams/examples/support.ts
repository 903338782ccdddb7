import { pipeline } from '@huggingface/transformers'
import { createClient, json } from '@millrace/client'
import { streams } from '@millrace/streams'

interface Message {
  readonly text: string
}

/** The model is downloaded once, and runs in this process. */
const model = await pipeline('feature-extraction', 'Xenova/all-MiniLM-L6-v2', { dtype: 'q8' })

/** Texts with a similar meaning get similar vectors. */
const embed = async (texts: string[]): Promise<number[][]> =>
  (await model(texts, { pooling: 'mean', normalize: true })).tolist() as number[][]

const TEAMS = {
  billing: 'An invoice or a payment is wrong.',
  delivery: 'A parcel is late or lost.',
  repair: 'A product is broken.',
}
const vectors = await embed(Object.values(TEAMS))

function teamFor(message: readonly number[]): string | undefined {
  const scores = vectors.map((team) => team.reduce((sum, value, at) => sum + value * (message[at] ?? 0), 0))
  return Object.keys(TEAMS)[scores.indexOf(Math.max(...scores))]
}

export const app = streams('support')

app
  .stream('messages', { value: json<Message>() })
  .predict(
    (messages) => embed(messages.map(({ text }) => text)),
    { maxBatch: 32, maxWait: '20ms' },
    (message, vector) => ({ ...message, team: teamFor(vector) }),
  )
  .to('assigned-messages')

// `node support.ts` writes three messages, and prints them with their teams.
if (process.argv[1] === import.meta.filename) {
  const bootstrap = [process.argv[2] ?? 'localhost:9092']
  const client = createClient({ bootstrap })
  // The topic may exist already.
  await client.admin.createTopic({ name: 'messages' }).catch(() => undefined)
  const texts = ['I paid twice.', 'You sent my kettle two weeks ago. Where is it?', 'The lid came off after a day.']
  await client.producer({ value: json() }).sendAll(texts.map((text) => ({ topic: 'messages', value: { text } })))

  await app.run({ bootstrap, stateDir: 'state' })
  const assigned = client.consumer({ assign: [{ topic: 'assigned-messages' }], value: json() })
  for await (const { value } of assigned) console.log(JSON.stringify(value))
}
