import type { Role, SimClient } from './client.ts'
import { Consumer, drawNaming, type ConsumerOptions } from './consumer.ts'
import { Cursor } from './cursor.ts'

/** A consumer that sometimes changes its partitions or its positions. */
export class RoamingConsumer implements Role {
  private readonly client: SimClient
  private readonly consumer: Consumer

  constructor(client: SimClient) {
    this.client = client
    this.consumer = new Consumer(client, drawOptions(client))
    const { moveMeanUs } = client.context.rates
    if (moveMeanUs > 0) client.after(client.draw.around(moveMeanUs), () => this.move(moveMeanUs))
  }

  get busy(): boolean {
    return this.consumer.busy
  }

  wake(): void {
    if (this.consumer.cursors.length === 0) this.assign()
    this.consumer.wake()
  }

  private assign(): void {
    const { view, draw } = this.client
    if (view.partitions.length === 0) return view.invalidate()
    const some = draw.chance(40) ? view.partitions : draw.subset(view.partitions, 60)
    const { cursors } = this.consumer
    cursors.length = 0
    for (const partition of some.length > 0 ? some : [draw.pick(view.partitions)]) {
      const cursor = new Cursor(partition)
      cursor.moveTo(this.drawStart())
      cursors.push(cursor)
    }
  }

  private drawStart(): Cursor['start'] {
    const { draw, nowMs } = this.client
    if (draw.chance(50)) return 'earliest'
    return draw.chance(50) ? 'latest' : nowMs - draw.between(-1_000, 20_000)
  }

  private move(moveMeanUs: number): void {
    const { client, consumer } = this
    const { draw } = client
    client.after(draw.around(moveMeanUs), () => this.move(moveMeanUs))
    if (client.context.quiet || consumer.cursors.length === 0) return
    if (draw.chance(25)) {
      if (!consumer.busy) this.assign()
    } else this.jump(draw.pick(consumer.cursors))
    consumer.wake()
  }

  private jump(cursor: Cursor): void {
    const { draw } = this.client
    if (cursor.busy) return
    if (cursor.offset !== null && cursor.offset > 0 && draw.chance(50)) cursor.seek(draw.between(0, cursor.offset))
    else cursor.moveTo(this.drawStart())
  }
}

function drawOptions(client: SimClient): ConsumerOptions {
  const { draw } = client
  return {
    final: false,
    maxBytes: draw.pick([1, 5_000, 50_000_000]),
    partitionMaxBytes: draw.pick([1, 2_000, 1_000_000]),
    minBytes: draw.pick([1, 1, 500, 20_000]),
    maxWaitMs: draw.pick([0, 50, 500]),
    isolationLevel: draw.pick([0, 1] as const),
    thinkUs: draw.pick([10_000, 50_000, 200_000]),
    fencedPercent: draw.pick([0, 50, 100]),
    ...drawNaming(client),
  }
}
