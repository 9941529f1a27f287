
// Print writes metadata records in hex, one on a line, in the form that klamm gives them. It is appended to the other
// sources, which have its imports.
class Print {
    static void records(List<ApiMessageAndVersion> records) {
        for (var r : records) {
            var m = r.message();
            if (m instanceof RegisterBrokerRecord || m instanceof RegisterControllerRecord || m instanceof ZkMigrationStateRecord) {
                continue;
            }
            if (m instanceof PartitionRecord p) {
                p.setDirectories(List.of()).setEligibleLeaderReplicas(null).setLastKnownElr(null);
            }
            if (m instanceof ProducerIdsRecord p) {
                p.setBrokerId(-1).setBrokerEpoch(-1);
            }
            if (m instanceof ClientQuotaRecord q) {
                q.setEntity(q.entity().stream().sorted((a, b) -> b.entityType().compareTo(a.entityType())).toList());
            }
            var first = new ApiMessageAndVersion(m, (short) 0);
            var cache = new ObjectSerializationCache();
            var value = ByteBuffer.allocate(MetadataRecordSerde.INSTANCE.recordSize(first, cache));
            MetadataRecordSerde.INSTANCE.write(first, cache, new ByteBufferAccessor(value));
            System.out.println(HexFormat.of().formatHex(value.array()));
        }
    }
}
