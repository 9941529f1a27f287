// Writes and reads records with the serializers of @confluentinc/schemaregistry. serializers_test.go describes the requests.
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { createFileRegistry, createMutableRegistry, fromBinary, fromJson, toJson } from '@bufbuild/protobuf'
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt'
import * as sr from '@confluentinc/schemaregistry'

/**
 * @typedef {object} Request
 * @property {string} registry
 * @property {string} topic
 * @property {'AVRO' | 'PROTOBUF' | 'JSON'} type
 * @property {string} schema
 * @property {string} reference
 * @property {string} referenceName
 * @property {string} descriptors
 * @property {import('@bufbuild/protobuf').JsonValue} record
 * @property {string} [data]
 */

/** @type {(request: Request, client: sr.SchemaRegistryClient) => Promise<Buffer>} */
async function write(request, client) {
  const { topic, type: schemaType, referenceName: name } = request
  if (schemaType === 'PROTOBUF') {
    const files = createFileRegistry(fromBinary(FileDescriptorSetSchema, readFileSync(request.descriptors)))
    const order = files.getMessage('shop.Order')
    if (!order) throw new Error(`${request.descriptors} lacks shop.Order`)
    const settings = { autoRegisterSchemas: true, registry: createMutableRegistry(order) }
    const serializer = new sr.ProtobufSerializer(client, sr.SerdeType.VALUE, settings)
    return serializer.serialize(topic, fromJson(order, request.record))
  }
  // The other serializers would guess a schema from the record, so applications register theirs first.
  const customer = { schemaType, schema: request.reference }
  await client.register(name, customer)
  const references = [{ name, subject: name, version: await client.getVersion(name, customer) }]
  await client.register(`${topic}-value`, { schemaType, schema: request.schema, references })
  const serializer =
    schemaType === 'AVRO'
      ? new sr.AvroSerializer(client, sr.SerdeType.VALUE, { useLatestVersion: true })
      : new sr.JsonSerializer(client, sr.SerdeType.VALUE, { useLatestVersion: true, validate: true })
  return serializer.serialize(topic, request.record)
}

/** @type {(request: Request, client: sr.SchemaRegistryClient, data: Buffer) => Promise<unknown>} */
async function read({ topic, type }, client, data) {
  if (type === 'AVRO') return new sr.AvroDeserializer(client, sr.SerdeType.VALUE, {}).deserialize(topic, data)
  if (type === 'JSON') return new sr.JsonDeserializer(client, sr.SerdeType.VALUE, { validate: true }).deserialize(topic, data)
  const deserializer = new sr.ProtobufDeserializer(client, sr.SerdeType.VALUE, {})
  const message = await deserializer.deserialize(topic, data)
  const descriptor = deserializer.fileRegistry.getMessage(message.$typeName)
  if (!descriptor) throw new Error(`the registry's schema lacks ${message.$typeName}`)
  return toJson(descriptor, message)
}

/** @type {(request: Request) => Promise<object>} */
async function answer(request) {
  const client = new sr.SchemaRegistryClient({ baseURLs: [request.registry] })
  try {
    if (request.data) return { record: await read(request, client, Buffer.from(request.data, 'base64')) }
    return { data: (await write(request, client)).toString('base64') }
  } catch (error) {
    if (error instanceof sr.RestError) return { status: error.status, error: error.message }
    throw error
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(await answer(JSON.parse(line))))
}
