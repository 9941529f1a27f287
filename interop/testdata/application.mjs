// A member of KafkaJS or of @platformatic/kafka. The first arguments are the folder of node_modules and the package.
// applications_test.go describes the others, and the output.
import { createRequire } from 'node:module'
import { setTimeout } from 'node:timers/promises'

const [modules, library, boot, role, groupId, ...topics] = process.argv.slice(2)
const client = createRequire(modules + '/x.js')(library)

async function handle (topic, value) {
  const [number, work] = value.toString().split(' ')
  console.log('read', topic, number)
  if (work) await setTimeout(10)
}

async function runKafkaJS () {
  const consumer = new client.Kafka({ brokers: [boot] }).consumer({ groupId })
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    if (payload.restart) return
    console.log('error', payload.error.message)
    process.exit(1)
  })
  await consumer.connect()
  await consumer.subscribe({ topics })
  await consumer.run({ eachMessage: ({ topic, message }) => handle(topic, message.value) })
}

async function runPlatformatic () {
  const groupProtocol = role === 'consumer' ? 'consumer' : 'classic'
  const consumer = new client.Consumer({ clientId: groupId, bootstrapBrokers: [boot], groupId, groupProtocol })
  try {
    // The default mode ignores committed offsets.
    for await (const message of await consumer.consume({ topics, mode: 'committed' })) {
      await handle(message.topic, message.value)
    }
  } catch (error) {
    const causes = e => [e.message, ...(e.errors ?? []).flatMap(causes)]
    console.log('error', [...new Set(causes(error))].join(' '))
  }
  await consumer.close(true)
  process.exit(1)
}

await (library === 'kafkajs' ? runKafkaJS() : runPlatformatic())
